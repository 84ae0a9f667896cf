package clusterrestore

import "github.com/etcd-restore/etcd-restore/pkg/base/notation"

// Encode returns the plan as JSON.
func (p *Plan) Encode() ([]byte, error) { return notation.EncodeDocument(p) }
