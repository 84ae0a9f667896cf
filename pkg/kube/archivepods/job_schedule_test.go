package archivepods

import (
	"testing"
	"time"
)

func TestSchedules(t *testing.T) {
	t.Parallel()
	const refused = 0
	for text, want := range map[string]time.Duration{
		"* * * * *": time.Minute, "47 * * * *": time.Hour, "0 */2 * * *": 2 * time.Hour, "0 1,22 * * *": 21 * time.Hour,
		"0 3 */2 * *": 2 * day, "0 9-17 * * MON-FRI": 64 * time.Hour, "0 0 1 * 0": 7 * day, "0 0 31 * *": 61 * day, "0 0 29 2 *": 1461 * day,
		"@midnight": day, "@weekly": 7 * day, "@yearly": 366 * day, "@every 6h": 6 * time.Hour,
		"": refused, "every day at 3 am": refused, "0 24 * * *": refused, "0 3 30 2 *": refused, "*/0 * * * *": refused, "0 0 3 * * *": refused,
		"@reboot": refused, "@every 0s": refused, "TZ=UTC": refused, "CRON_TZ=UTC 0 3 * * *": refused,
	} {
		if got, err := longestPause(text); got != want || (err != nil) != (want == refused) {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
}
