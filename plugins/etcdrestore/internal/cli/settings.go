package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
)

// SettingFlags selects the flags that a command has for the settings of a run.
type SettingFlags int

// The commands with settings.
const (
	RestoreFlags SettingFlags = 1 << iota
	ResumeFlags               // also of rollback
	RejoinFlags
	NodeRestoreFlags
	NodeResumeFlags
	NodeRollbackFlags
	NodeRejoinFlags
	NodeRebuildFlags
	NodeJoinFlags

	clusterWork = RestoreFlags | ResumeFlags
	nodeWork    = NodeRestoreFlags | NodeResumeFlags | NodeRollbackFlags
	newMachine  = NodeRebuildFlags | NodeJoinFlags
)

// durationFlag is a flag for a time limit.
type durationFlag struct {
	on    SettingFlags
	name  string
	value *time.Duration
	least time.Duration // smallest valid value
	usage string
}

// durations returns the command's flags for the time limits in s.
func (c SettingFlags) durations(s *settings.Settings) []durationFlag {
	const positive = time.Nanosecond
	const grows = "; if it is 3m or more, 1m is added per 256 MiB of data"
	all := []durationFlag{
		{clusterWork, "watch-timeout", &s.Watch, positive, "how long to watch the nodes, which continue by themselves"},
		{clusterWork | nodeWork | NodeRejoinFlags, "grace-period", &s.Grace, 0, "time from SIGTERM to SIGKILL, for each container or service"},

		{clusterWork, "serve-timeout", &s.Serve, positive, "how long to wait until etcd and an API server are ready" + grows},
		{nodeWork | NodeRejoinFlags, "serve-timeout", &s.Serve, positive, "how long to wait until etcd and the API server are ready" + grows},
		{newMachine, "serve-timeout", &s.Serve, positive, "how long to wait until the API server is ready"},

		{clusterWork, "meet-timeout", &s.Meet, positive, "how long the nodes wait for each other while everything is stopped"},
		{nodeWork, "meet-timeout", &s.Meet, positive, "how long to wait for the plan's other nodes to stop"},

		{clusterWork, "straggler-timeout", &s.Straggler, positive, "how long to wait for a node that does not answer after all others are finished"},
		{nodeWork, "straggler-timeout", &s.Straggler, 0, "how long to wait for the last members after the new cluster has a quorum"},

		{RejoinFlags | NodeRejoinFlags, "sync-timeout", &s.Sync, positive, "how long to wait until etcd has copied all data"},
		{NodeResumeFlags, "sync-timeout", &s.Sync, positive, "how long a rejoin waits until etcd has copied all data"},

		{RestoreFlags, "hold", &s.Hold, time.Minute, "how long a prepared node waits for the start of the restore before it rolls back"},
		{NodeRestoreFlags, "hold", &s.Hold, 0, "how long to wait for the signal to continue after the preparation, before rolling back"},
	}
	return slices.DeleteFunc(all, func(f durationFlag) bool { return f.on&c == 0 })
}

// defaults returns the command's settings without flags.
func (c SettingFlags) defaults() settings.Settings {
	s := settings.Defaults()
	switch {
	case c&nodeWork != 0:
		s.Grace = time.Second
		s.Meet = 15 * time.Minute // the user starts each node
		s.Hold = 0
	case c&newMachine != 0:
		s.Serve = 4 * time.Minute // machines may be slow
	}
	return s
}

// Add sets s to the command's defaults, and adds the flags that change it to fs.
func (c SettingFlags) Add(fs *pflag.FlagSet, s *settings.Settings) {
	*s = c.defaults()
	for _, f := range c.durations(s) {
		fs.DurationVar(f.value, f.name, *f.value, f.usage)
	}
	if grace := fs.Lookup("grace-period"); grace != nil {
		grace.Value = chosenValue{grace.Value, &s.GraceChosen}
	}

	switch c {
	case RestoreFlags:
		fs.BoolVar(&s.NoRollback, "no-rollback", false, "do not roll back a failed node")
	case NodeRestoreFlags, NodeRebuildFlags:
		fs.BoolVar(&s.NoRollback, "no-rollback", false, "do not roll back after a failure")
	}

	if c&(nodeWork|NodeRejoinFlags) != 0 {
		fs.Func("settings", "all settings of a workstation, as `JSON`", func(text string) error { return json.Unmarshal([]byte(text), s) })
		fs.Lookup("settings").Hidden = true
	}
}

// Validate reports invalid values of the command's flags.
func (c SettingFlags) Validate(s settings.Settings) error {
	for _, f := range c.durations(&s) {
		if *f.value >= f.least {
			continue
		}
		switch f.least {
		case 0:
			return fmt.Errorf("--%s must not be negative, and is %s", f.name, *f.value)
		case time.Nanosecond:
			return fmt.Errorf("--%s must be positive, not %s", f.name, *f.value)
		}
		return fmt.Errorf("--%s must be at least %s, not %s", f.name, f.least, *f.value)
	}
	return nil
}

// chosenValue is the value of a flag that records whether the user has given it.
type chosenValue struct {
	pflag.Value
	chosen *bool
}

func (v chosenValue) Set(text string) error {
	*v.chosen = true
	return v.Value.Set(text)
}
