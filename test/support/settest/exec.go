package settest

import (
	"fmt"
	"io"
	"net/http"

	"k8s.io/klog/v2"
	"k8s.io/streaming/pkg/httpstream/wsstream"
)

// ServeExec answers a request to exec, as a kubelet does. It calls run with the streams, and sends the exit code that run returns.
func ServeExec(w http.ResponseWriter, r *http.Request, run func(stdin io.Reader, stdout, stderr io.Writer) int) {
	const stdin, stdout, stderr, result = 0, 1, 2, 3
	const in, out = wsstream.ReadChannel, wsstream.WriteChannel
	conn := wsstream.NewConn(map[string]wsstream.ChannelProtocolConfig{
		"v5.channel.k8s.io": {Binary: true, Channels: []wsstream.ChannelType{in, out, out, out}},
	})
	_, streams, err := conn.Open(w, r.WithContext(klog.NewContext(r.Context(), klog.Logger{}))) // it would log each close
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()

	code := run(streams[stdin], streams[stdout], streams[stderr])
	if code == 0 {
		fmt.Fprint(streams[result], `{"status":"Success"}`)
		return
	}
	fmt.Fprintf(streams[result], `{"status":"Failure","reason":"NonZeroExitCode","details":{"causes":[{"reason":"ExitCode","message":"%d"}]}}`, code)
}
