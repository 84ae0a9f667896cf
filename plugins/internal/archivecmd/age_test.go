package archivecmd

import (
	"strings"
	"testing"
	"time"
)

func TestAge(t *testing.T) {
	t.Parallel()
	for want, texts := range map[time.Duration]string{
		0:                "0|0d|0s|P0D",
		6 * time.Minute:  "6m|6min|6 Minutes|PT6M|360s",
		90 * time.Minute: "1h30m|1H30M|1.5h|1 hour 30 mins|30m1h",
		36 * time.Hour:   "1d12h|1.5d|1 day, 12 hours|P1DT12H|1d11h60m|36hrs",
		week:             "7d|7D|7days|7 days| 7d |1w|1week|P7D|p1w|168h0m0s",
		6 * month:        "6mo|6months|P6M",
		year + 6*month:   "1y6mo|1 year 6 months|P1Y6M",
		longest:          "65535y|" + strings.Repeat("9", 400) + "d",
	} {
		for text := range strings.SplitSeq(texts, "|") {
			if got, ok := Age(text); !ok || got != want {
				t.Errorf("%q is %s, %t, want %s", text, got, ok, want)
			}
		}
	}
	for text := range strings.SplitSeq("| |7|d|P|PT|6M|6 m|1y6m|6m7d|1d6m|1d1d|1d12|-1|-1h|-1d|1,5d|1e3d|7dd|14:32|2026-01-02|forever", "|") {
		if got, ok := Age(text); ok {
			t.Errorf("%q is %s", text, got)
		}
	}
}
