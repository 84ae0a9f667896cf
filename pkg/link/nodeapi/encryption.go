package nodeapi

import "context"

// EncryptionConfig is the encryption configuration of a node's API server. It is empty if the node has no API server, or
// if that does not encrypt.
type EncryptionConfig struct {
	Path string `json:"path,omitempty"` // on the node, not in the container
	Text []byte `json:"text,omitempty"` // it contains the keys
}

// EncryptionConfig returns the encryption configuration. The request is repeated by running it again, because a replay
// would store the answer on the node.
func (c Client) EncryptionConfig(ctx context.Context) (EncryptionConfig, error) {
	return ask[EncryptionConfig](ctx, c, request{name: "encryption-config", timeout: Timeout, repeat: runAgain})
}
