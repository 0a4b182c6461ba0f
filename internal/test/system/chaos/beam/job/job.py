"""The pipeline of main.go in Beam's Python SDK: the same input, results and counters.

Who starts it with --provision_endpoint has it run functions.
"""

import argparse
import os
import time
from typing import Tuple

import apache_beam as beam
import grpc
from apache_beam.coders import VarIntCoder
from apache_beam.io.restriction_trackers import OffsetRange, OffsetRestrictionTracker
from apache_beam.io.watermark_estimators import ManualWatermarkEstimator
from apache_beam.metrics import Metrics
from apache_beam.options.pipeline_options import PipelineOptions
from apache_beam.transforms.core import RestrictionProvider
from apache_beam.transforms.timeutil import TimeDomain
from apache_beam.transforms.userstate import BagStateSpec, CombiningValueStateSpec, TimerSpec, on_timer
from apache_beam.transforms.window import FixedWindows, Sessions, TimestampedValue
from apache_beam.utils.timestamp import Duration, Timestamp

SIZE, GAP = 1, 0.2  # of windows, in seconds
MOST = 20  # events between two pauses
HELD = 0.15  # seconds that values are held back


def lines(file):
    with open(file, encoding="ascii") as f:
        return f.read().splitlines()


class Lines(RestrictionProvider):
    def initial_restriction(self, element):
        return OffsetRange(0, len(lines(element)))

    def create_tracker(self, restriction):
        return OffsetRestrictionTracker(restriction)

    def restriction_size(self, element, restriction):
        return restriction.size()


class Read(beam.DoFn):
    """Reads the events of a file, line by line: a time in milliseconds, a key and a value."""

    def __init__(self, pause):
        self.pause = pause

    def process(
        self,
        element,
        tracker=beam.DoFn.RestrictionParam(Lines()),
        estimator=beam.DoFn.WatermarkEstimatorParam(ManualWatermarkEstimator.default_provider()),
    ):
        every = lines(element)
        at = tracker.current_restriction().start
        for n in range(len(every)):
            if n == MOST and at < len(every):
                tracker.defer_remainder(Duration(seconds=self.pause))
                return
            if not tracker.try_claim(at):
                return
            ms, key, value = every[at].split()
            when = Timestamp(micros=int(ms) * 1000)
            estimator.set_watermark(when)
            yield TimestampedValue((key, int(value)), when)
            at += 1


class Count(beam.DoFn):
    """Counts the events of a key and window, and says so at the window's end."""

    END = TimerSpec("end", TimeDomain.WATERMARK)
    COUNT = CombiningValueStateSpec("count", combine_fn=sum)

    def process(
        self, element, window=beam.DoFn.WindowParam, count=beam.DoFn.StateParam(COUNT), end=beam.DoFn.TimerParam(END)
    ):
        count.add(1)
        end.set(window.max_timestamp())

    @on_timer(END)
    def done(self, key=beam.DoFn.KeyParam, count=beam.DoFn.StateParam(COUNT)):
        yield key, count.read()


class Hold(beam.DoFn):
    """Holds values back for a while, and then emits their sum."""

    FLUSH = TimerSpec("flush", TimeDomain.REAL_TIME)
    VALUES = BagStateSpec("values", VarIntCoder())

    def process(self, element, values=beam.DoFn.StateParam(VALUES), flush=beam.DoFn.TimerParam(FLUSH)):
        values.add(element[1])
        flush.set(Timestamp.of(time.time() + HELD))

    @on_timer(FLUSH)
    def flushed(self, key=beam.DoFn.KeyParam, values=beam.DoFn.StateParam(VALUES)):
        every = list(values.read())
        values.clear()
        if every:
            yield key, sum(every)


class Ledger(beam.DoFn):
    """Writes results, a line each, and counts them."""

    def __init__(self, name, directory):
        self.name, self.directory = name, directory
        self.results, self.total = Metrics.counter("results", name), Metrics.counter("total", name)

    def setup(self):
        self.file = open(os.path.join(self.directory, f"{self.name}-{os.getpid()}"), "ab", buffering=0)

    def process(self, element, window=beam.DoFn.WindowParam):
        key, value = element
        self.results.inc()
        self.total.inc(value)
        self.file.write(f"{self.name} {window.start.micros // 1000} {key} {value}\n".encode())

    def teardown(self):
        self.file.close()


def build(p, files, output, pause):
    events = (
        p
        | beam.Create(files)
        | beam.Reshuffle()
        | beam.ParDo(Read(pause)).with_output_types(Tuple[str, int])
    )
    fixed = events | "fixed" >> beam.WindowInto(FixedWindows(SIZE))
    pairs = Tuple[str, int]
    fixed | beam.ParDo(Count()).with_output_types(pairs) | "counts" >> beam.ParDo(Ledger("count", output))
    (
        fixed
        | beam.ParDo(Hold()).with_output_types(pairs)
        | "sum" >> beam.CombinePerKey(sum)
        | "sums" >> beam.ParDo(Ledger("sum", output))
    )
    (
        events
        | "sessions" >> beam.WindowInto(Sessions(GAP))
        | "visit" >> beam.CombinePerKey(sum)
        | "visits" >> beam.ParDo(Ledger("visit", output))
    )


def work(worker, provision):
    """Does what the boot program of Beam's containers does: asks whom to work for, and tells the SDK."""
    from apache_beam.portability.api import beam_provision_api_pb2, beam_provision_api_pb2_grpc
    from apache_beam.runners.worker import sdk_worker_main
    from google.protobuf import json_format, text_format

    with grpc.insecure_channel(provision) as channel:
        info = beam_provision_api_pb2_grpc.ProvisionServiceStub(channel).GetProvisionInfo(
            beam_provision_api_pb2.GetProvisionInfoRequest(), metadata=[("worker_id", worker)]
        ).info
    os.environ.update(
        WORKER_ID=worker,
        PIPELINE_OPTIONS=json_format.MessageToJson(info.pipeline_options),
        LOGGING_API_SERVICE_DESCRIPTOR=text_format.MessageToString(info.logging_endpoint),
        CONTROL_API_SERVICE_DESCRIPTOR=text_format.MessageToString(info.control_endpoint),
        RUNNER_CAPABILITIES=" ".join(info.runner_capabilities),
    )
    sdk_worker_main.main([])


def main():
    parser = argparse.ArgumentParser()
    for name in ("id", "provision_endpoint", "input", "output", "savepoint"):
        parser.add_argument("--" + name)
    parser.add_argument("--pause", type=int, default=0, help="milliseconds after some events of a file")
    own, others = parser.parse_known_args()
    if own.provision_endpoint:
        work(own.id, own.provision_endpoint)
        return
    more = {"weir_epoch_interval": "200ms", "weir_mode": "streaming"}
    if own.savepoint:
        more["weir_savepoint"] = own.savepoint
    with beam.Pipeline(options=PipelineOptions(others, **more)) as p:
        build(p, own.input.split(","), own.output, own.pause / 1000)


if __name__ == "__main__":
    main()
