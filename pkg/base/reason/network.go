package reason

import (
	"errors"
	"io"
	"regexp"
	"syscall"
)

// OfRequest returns the reason why a request to a server has failed. That is NoAnswer if err shows that the server
// is down or hangs, and otherwise the result of [Of]. After any other error, such as an unreadable certificate, the
// state of the server is unknown.
func OfRequest(err error) Code {
	if Has(err, NoAnswer) || isDisconnected(err) || isTimeout(err) {
		return NoAnswer
	}
	return Of(err)
}

func isDisconnected(err error) bool {
	refused := errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
	return refused || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

func isTimeout(err error) bool {
	for wrapped := range tree(err) {
		if e, ok := wrapped.(interface{ Timeout() bool }); ok && e.Timeout() {
			return true
		}
	}
	return false
}

// Relayed adds NoAnswer to an error whose text describes a failure of the network. It is for errors of gRPC,
// client-go and servers, which pass such a failure on without its type. err must not contain a message of this program.
func Relayed(err error) error {
	if err != nil && networkFailure.MatchString(err.Error()) {
		return With(err, NoAnswer)
	}
	return err
}

var networkFailure = regexp.MustCompile(`refused|deadline|timed? ?out|reset by peer|EOF`)
