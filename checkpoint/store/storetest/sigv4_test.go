package storetest

import (
	"bufio"
	"net/http"
	"strings"
	"testing"
)

// TestVerifySigV4 uses the signatures of AWS's Signature Version 4 test suite.
func TestVerifySigV4(t *testing.T) {
	for name, c := range map[string]struct{ target, headers, body, signed, signature string }{
		"get-vanilla": {"GET /", "", "", "host;x-amz-date", "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31"},
		"get-vanilla-query-order-key-case": {"GET /?Param2=value2&Param1=value1", "", "", "host;x-amz-date",
			"b97d918cfa904a5beff61c982a1b6f458b799221646efd99d3219ec94cdf2500"},
		"get-vanilla-query-order-encoded": {"GET /?Param-3=Value3&Param=Value2&%E1%88%B4=Value1", "", "", "host;x-amz-date",
			"371d3713e185cc334048618a97f809c9ffe339c62934c032af5a0e595648fcac"},
		"get-header-value-trim": {"GET /", "My-Header1: value1\nMy-Header2: \"a   b   c\"\n", "", "host;my-header1;my-header2;x-amz-date",
			"acc3ed3afb60bb290fc8d2dd0098b9911fcaa05412b367055dee359757a9c736"},
		"get-space-normalized": {"GET /example space/", "", "", "host;x-amz-date", //nolint:misspell // It is the name in the test suite.
			"652487583200325589f1fba4c7e578f72c47cb61beeca81406b39ddec1366741"},
		"post-x-www-form-urlencoded": {"POST /", "Content-Type:application/x-www-form-urlencoded\nContent-Length:13\n" +
			"x-amz-content-sha256:9095672bbd1f56dfc5b65f3e153adc8731a4a654192329106275f4c7b24d0b6e\n", "Param1=value1",
			"content-length;content-type;host;x-amz-content-sha256;x-amz-date", "d3875051da38690788ef43de4db0d8f280229d82040bfac253562e56c3f20e0b"},
	} {
		for secret, valid := range map[string]bool{"wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY": true, "another": false} {
			method, target, _ := strings.Cut(c.target, " ")
			r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(method + " / HTTP/1.1\nHost:example.amazonaws.com\n" + c.headers +
				"X-Amz-Date:20150830T123600Z\nAuthorization:AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, " +
				"SignedHeaders=" + c.signed + ", Signature=" + c.signature + "\n\n" + c.body)))
			if err != nil {
				t.Fatal(err)
			}
			r.RequestURI = target // The parser rejects a space.
			s, err := VerifySigV4(r, func(string) string { return secret })
			if (err == nil) != valid || s.Key != "AKIDEXAMPLE" || s.Region != "us-east-1" || s.Service != "service" {
				t.Errorf("%s with the secret %s: %+v, %v", name, secret, s, err)
			}
		}
	}
}
