package command

import (
	"runtime"
	"runtime/debug"
)

// BuildInfo identifies the binary. The version is the tag of the module, or is derived from the commit, as in
// git describe.
type BuildInfo struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Modified bool   `json:"modified,omitempty"` // the source had uncommitted changes
	Go       string `json:"goVersion"`
	Platform string `json:"platform"`
}

// ReadBuildInfo reads the build information.
func ReadBuildInfo() BuildInfo {
	v := BuildInfo{Version: "unknown", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}

	v.Version = info.Main.Version
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Commit = s.Value
		case "vcs.modified":
			v.Modified = s.Value == "true"
		}
	}
	return v
}
