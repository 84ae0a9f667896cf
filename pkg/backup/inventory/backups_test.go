package inventory

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestTargetIn compares each value that it finds with the one that a shell sets.
func TestTargetIn(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"DIR=/a\n":                      "/a",
		"DIR=/a":                        "/a",
		`DIR="/a b"`:                    "/a b",
		`DIR='/a $b #c'`:                "/a $b #c",
		`DIR=/a\ b`:                     "/a b",
		`DIR=~/a\ \\b`:                  `/root/a \b`,
		"DIR=/a && export DIR":          "/a",
		`DIR="/a\b\"c"`:                 `/a\b"c`,
		"DIR=/a#b # it's the disk":      "/a#b",
		"# DIR=/old\n  DIR=/a\n#DIR=/b": "/a",
		"DIR=/old\nDIR=/a":              "/a",
		"export X=1 DIR=/a; Y=2":        "/a",
		"B=/mnt\nDIR=\"$B/a\"/${B}x":    "/mnt/a//mntx",
		"DIR=${DIR:-/a}":                "/a",
		"DIR=~/a":                       "/root/a",
		"DIR=\\\n/a":                    "/a",
		"DIR=s3://backups/prod":         "s3://backups/prod",
		"DIR=/a\ntrue 'x\nDIR=/b'":      "/a",
		"DIR=/a\nDIR=/b true":           "/a",
		"q() { o=$(\"$@\") || { c=$?; }; }\nDIR=/a":  "/a",
		"if true; then X=1; fi\ntrue || X=2\nDIR=/a": "/a",

		"":                                     "does not set DIR",
		"MYDIR=/a":                             "does not set DIR",
		"DIR=":                                 "not an absolute path",
		"DIR=backups":                          "not an absolute path",
		"DIR=/a/$(hostname)":                   "only known when",
		"DIR=/a/`hostname`":                    "only known when",
		"DIR=$BACKUPS/a":                       "only known when",
		"DIR=/a\n[ -d /b ] &&\n DIR=/b":        "only known when",
		"DIR=/a\nif [ -d /b ]; then DIR=/b;fi": "only known when",
		"DIR=/a\n. /etc/default/etcd-backup":   "only known when",
		"\"'\\$(${":                            "not a valid script: 1:",
		"B=$(pwd)/x\nDIR=${B##*/}":             "only known when",
		"DIR=<(true)":                          "only known when",
	} {
		got, err := targetIn(script)
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v, want %s", script, err, want)
			}
			continue
		}

		sh := exec.CommandContext(t.Context(), "sh", "-c", script+"\nprintf %s \"$DIR\"")
		sh.Env = []string{"HOME=/root"}
		set, err := sh.Output()
		if got != want || string(set) != want {
			t.Errorf("%q: got %q, and sh sets %q (%v), want %q", script, got, set, err, want)
		}
	}
}

// manualScript returns the script that the block in the manual writes.
func manualScript(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/backup.md")
	kit.Must(t, err)
	_, rest, _ := strings.Cut(string(page), "cat >run <<'END'\n")
	script, _, found := strings.Cut(rest, "\nEND\n")
	if !found || !strings.Contains(string(page), Crontab) || !strings.Contains(string(page), CronScript) {
		t.Fatal("the manual has other files than this package")
	}
	return script
}

func TestFind(t *testing.T) {
	t.Parallel()
	const (
		dir   = "/var/backups/etcd"
		entry = "PATH=/bin\n17 3 * * * root sh " + CronScript + "\n"
	)
	script := manualScript(t)
	night := time.Date(2026, 12, 18, 3, 17, 0, 0, time.UTC)
	key, err := archive.NewKey()
	kit.Must(t, err)
	c := archivetest.New(t, key, night)
	c.Put("a", nil)
	c.Base()

	for name, tc := range map[string]struct {
		files    map[string]string
		archived bool
		want     string
	}{
		"nothing":         {nil, true, ""},
		"the manual":      {map[string]string{CronScript: script, Crontab: entry}, true, dir + " 03:17"},
		"with its key":    {map[string]string{CronScript: script, Crontab: entry, readKey: ""}, true, dir + " 03:17 " + readKey},
		"no crontab":      {map[string]string{CronScript: script}, true, dir + " 03:17 unscheduled"},
		"commented out":   {map[string]string{CronScript: script, Crontab: strings.Replace(entry, "17", "#17", 1)}, true, dir + " 03:17 unscheduled"},
		"no directory":    {map[string]string{CronScript: script, Crontab: entry}, false, dir + " " + dir + " does not exist"},
		"not mounted":     {map[string]string{CronScript: script, Crontab: entry, dir + "/other": ""}, false, dir + " " + dir + " contains no snapshot"},
		"no script":       {map[string]string{Crontab: entry}, true, CronScript + " does not exist"},
		"a bucket":        {map[string]string{CronScript: "DIR=s3://b/p", Crontab: entry}, true, "s3://b/p"},
		"computed":        {map[string]string{CronScript: "DIR=$(cat x)", Crontab: entry}, true, CronScript + ": DIR is only known when the script runs"},
		"not even a file": {map[string]string{CronScript + "/x": ""}, true, CronScript + " is not a text file of at most 1 MiB unscheduled unsure"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := t.TempDir()
			node := LocalPath(func(path string) string { return filepath.Join(root, path) })
			for path, text := range tc.files {
				kit.Must(t, os.MkdirAll(filepath.Dir(node(path)), 0o700))
				kit.Must(t, os.WriteFile(node(path), []byte(text), 0o600))
			}
			if tc.archived {
				kit.Must(t, os.CopyFS(node(dir), os.DirFS(c.Dir)))
			}

			if got := summary(node.Find(t.Context(), "")); got != tc.want {
				t.Errorf("got  %s\nwant %s", got, tc.want)
			}
		})
	}
}

func summary(all []Target) string {
	var words []string
	for _, t := range all {
		words = append(words, t.URL, t.Error)
		if t.Found {
			words = append(words, t.Newest.UTC().Format("15:04"), t.ReadKey)
		}
		if t.Unscheduled {
			words = append(words, "unscheduled")
		}
		if t.Unsure {
			words = append(words, "unsure")
		}
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}

// TestKnownBackup checks that only nodes with the same content share an entry, and that a snapshot of an emptied cluster is skipped.
func TestKnownBackup(t *testing.T) {
	t.Parallel()
	night := time.Date(2026, 12, 18, 3, 17, 0, 0, time.UTC)
	shared := Target{By: ByCron, URL: "/b/", Newest: night}
	all := AddTarget(AddTarget(AddTarget(nil, "cp1", shared), "cp2", Target{By: ByCron, URL: "/b/"}), "cp3", shared)
	if got := fmt.Sprint(len(all), all[0].Nodes, all[1].Location); got != "2 [cp1 cp3]cp2:/b" {
		t.Error(got)
	}

	k := all[0]
	for after, want := range map[time.Duration]string{time.Hour: "cp1:/b", -time.Hour: "cp1:/b@2026-12-18T02:17:00Z"} {
		if k.Emptied = night.Add(after); k.Source() != want {
			t.Errorf("emptied %s after the snapshot: %s", after, k.Source())
		}
	}
	if k.Problem(night.Add(24*time.Hour)) != "" || !strings.Contains(k.Problem(night.Add(48*time.Hour)), "OVERDUE") {
		t.Error("a job is overdue after two nights, and not after one")
	}
}
