package archive

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// useEncryption sets how a job writes its copy to a bucket: with the variables that the user gives, or else as installed.
func (p *jobPlan) useEncryption(archivers archivepods.Config) error {
	if directory, err := bucket.Directory(p.job.To); directory != "" || err != nil {
		return err
	}

	getenv := p.environment(archivers)
	for _, name := range archivecmd.WritingVariables() {
		delete(p.job.Settings, name)
		if value := getenv(name); value != "" {
			p.job.Settings[name] = value
		}
	}

	file := getenv(archivecmd.CustomerKeyVariable)
	if file == "" || p.job.Secret != "" { // the user's own Secret has the key
		delete(p.job.Data, archivecmd.CustomerKeyVariable)
		return nil
	}
	key, err := (&archivecmd.Access{CustomerKeyFile: file}).CustomerKey()
	if p.job.Data == nil {
		p.job.Data = map[string][]byte{}
	}
	p.job.Data[archivecmd.CustomerKeyVariable] = []byte(base64.StdEncoding.EncodeToString(key))
	return err
}

// protectCopy returns bucket.ErrLessProtected if the job would refuse its copy, and passes the user's consent on to the job.
// It does not read the keys in the user's own Secrets, but the job checks the encryption again before each copy.
func (p *jobPlan) protectCopy(archivers archivepods.Config) error {
	if archivers.Encrypted || archivers.Directory != "" {
		return nil
	}

	variable := p.flags.prefix() + archivecmd.SSEVariable
	installed := ""
	if p.before != nil && archivepods.NormalURL(p.before.To) == archivepods.NormalURL(p.job.To) {
		installed = p.before.Settings[archivecmd.SSEVariable]
	}
	source := bucket.Encryption{Kind: archivepods.FlagIn(archivers.Arguments, "sse"), CustomerKey: archivers.Data[archivecmd.CustomerKeyVariable]}
	if cmp.Or(os.Getenv(variable), installed) == archivecmd.NoEncryption {
		if p.job.Settings == nil {
			p.job.Settings = map[string]string{}
		}
		p.job.Settings[archivecmd.SSEVariable] = archivecmd.NoEncryption
	}

	chosen := p.job.Settings[archivecmd.SSEVariable] != "" || p.job.Data[archivecmd.CustomerKeyVariable] != nil
	mayHaveKey := p.job.Secret != ""
	err := bucket.CopyProtection{Source: source.Protection(), To: p.job.To, Chosen: chosen || mayHaveKey}.Check()
	if err == nil {
		return nil
	}
	return output.WithHint(fmt.Errorf("nothing was changed: %w", err), "%s\nto copy without that protection, install again after: export %s=%s",
		archivecmd.EncryptionAdvice(p.job.To, "set "+variable+" to aws:kms or AES256"), variable, archivecmd.NoEncryption)
}
