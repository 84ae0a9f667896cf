package kubeadm

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
)

// Widen signs the certificate among some PEM blocks again, so that it is valid whenever the node's other certificates are: from
// the beginning of its CA, and at least until the first of them expires. kubeadm's period begins at the time of the node's clock.
// If that clock is wrong, such a certificate would cause an outage as soon as the clock is corrected.
func (n Node) Widen(text []byte, ca string) ([]byte, error) {
	signer, err := n.signer(ca)
	if err != nil {
		return nil, err
	}
	c := firstCertificate(text)
	if c == nil {
		return nil, fmt.Errorf("%w: no certificate was created", ErrCertificate)
	}

	c.NotBefore = signer.Leaf.NotBefore
	if others := n.Leaves(); len(others) > 0 {
		first := slices.MinFunc(others, func(a, b Leaf) int { return a.NotAfter.Compare(b.NotAfter) })
		if first.NotAfter.After(c.NotAfter) {
			c.NotAfter = first.NotAfter
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, signer.Leaf, c.PublicKey, signer.PrivateKey)
	if err != nil {
		return nil, err
	}

	var widened []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if slices.Equal(block.Bytes, c.Raw) {
			block.Bytes = der
		}
		widened = append(widened, pem.EncodeToMemory(block)...)
	}
	return widened, nil
}
