package s3

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// FuzzSettings reads any config file and credentials file. They are refused with ErrSetting, or their settings are
// handed over to another process, which must not get other settings or another identity.
func FuzzSettings(f *testing.F) {
	text, err := os.ReadFile(recorded)
	kit.Must(f, err)
	for line := range bytes.Lines(text) {
		var r recording
		kit.Must(f, json.Unmarshal(line, &r))
		f.Add(r.Config, r.Credentials, r.Env["AWS_PROFILE"])
	}
	for _, value := range []string{"id", "#id", "two\n lines", `"'id'"`, `" id"`} {
		f.Add("[default]\nrole_arn=role\nsource_profile=key\nduration_seconds=900\nexternal_id="+value,
			"[key]\naws_access_key_id=id\naws_secret_access_key=secret", "")
	}
	home := f.TempDir()
	kit.Must(f, os.Mkdir(filepath.Join(home, ".aws"), 0o700))
	f.Fuzz(func(t *testing.T, config, credentials, profile string) {
		env, file := handOver(t, home, config, credentials, map[string]string{"AWS_PROFILE": profile})
		if env == nil {
			return
		}
		if got, gotFile := handOver(t, home, file, "", env); got != nil && (!maps.Equal(got, env) || gotFile != file) {
			t.Errorf("handed over %q and %q, which were read as %q and %q", env, file, got, gotFile)
		}
	})
}

// handOver returns the variables and the config file for another process. The variables are nil if the settings are
// refused, or if the credentials need a program, a service or another file.
func handOver(t *testing.T, home, config, credentials string, env map[string]string) (map[string]string, string) {
	t.Helper()
	for name, text := range map[string]string{"config": config, "credentials": credentials} {
		path := filepath.Join(home, ".aws", name)
		kit.Must(t, os.RemoveAll(path), os.WriteFile(path, []byte(text), 0o600)) // ext4 flushes a file that is truncated
	}
	env = maps.Clone(env)
	env["HOME"], env["AWS_EC2_METADATA_DISABLED"] = home, "true"
	c, err := readAWSConfig(func(name string) string { return env[name] })
	if errors.Is(err, store.ErrSetting) {
		return nil, ""
	}
	kit.Must(t, err)
	for p := c.profile; p != nil; p = p.Source {
		singleSignOn := p.SSOAccountID + p.SSORoleName + p.SSOSessionName + p.SSOStartURL
		if c.unread[p.Profile][process] != "" || p.WebIdentityTokenFile != "" || singleSignOn != "" {
			return nil, ""
		}
	}
	key, file, err := c.Identity(t.Context(), &http.Client{Transport: tokens{}})
	if errors.Is(err, store.ErrSetting) {
		return nil, ""
	}
	kit.Must(t, err)
	variables := c.Variables()
	maps.Copy(variables, key)
	return variables, file
}
