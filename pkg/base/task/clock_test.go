package task

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestQuestionPausesLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		command, begun := WithPromptClock(t.Context()), time.Now()
		ctx, cancel := WithTimeout(command, time.Minute)
		defer cancel()
		time.Sleep(time.Second)
		time.AfterFunc(time.Hour, PauseClock(command))
		<-ctx.Done()
		if took := time.Since(begun); took != time.Hour+time.Minute {
			t.Errorf("it ended after %s", took)
		}
	})
}
