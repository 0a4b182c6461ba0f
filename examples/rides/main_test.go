package main

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/sdktest"
)

func TestPerHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		eight := time.Date(2026, 3, 1, 8, 0, 0, 0, time.UTC)
		at := func(minutes int) sdk.Time { return sdk.TimeOf(eight.Add(time.Duration(minutes) * time.Minute)) }

		h := sdktest.New(t)
		rides := sdktest.Input[Ride](h, "rides")
		busy := sdktest.Collect(h, perHour(rides.Stream))

		rides.Push(Ride{Station: "h"}, at(5))
		rides.Push(Ride{Station: "h"}, at(40))
		sdktest.Equal(t, busy.Take(), nil) // the window is still open
		rides.Watermark(at(60))
		sdktest.Equal(t, busy.Take(), []Busy{{Hour: eight, Station: "h", Rides: 2}})
	})
}
