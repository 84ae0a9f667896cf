package ssh

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
)

// socketVariable is the environment variable with the path of the socket.
const socketVariable = "ETCD_RESTORE_ASKPASS"

// QuestionKind is the kind of answer that a question needs.
type QuestionKind int

// The kinds of questions.
const (
	Secret  QuestionKind = iota // the answer must not be shown
	Visible                     // a confirmation, such as that of a new host key
	Notice                      // no answer, as for the request to touch a security key
)

// Question is a prompt of ssh or sudo.
type Question struct {
	Text string // may come from a server
	Kind QuestionKind
}

// listenForQuestions answers questions at a socket until the result is closed. Only this user may have access to its directory.
func listenForQuestions(socket string, answer func(Question) (string, error)) (io.Closer, error) {
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return nil, err
	}

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go serve(conn, answer)
		}
	}()
	return listener, nil
}

func serve(conn net.Conn, answer func(Question) (string, error)) {
	defer conn.Close()
	var q Question
	if json.NewDecoder(conn).Decode(&q) != nil {
		return
	}
	if text, err := answer(q); err == nil {
		fmt.Fprintln(conn, text)
	}
}

// askpassEnvironment adds the variables with which ssh sends its questions to a socket. program must call ForwardQuestion.
func askpassEnvironment(env []string, program, socket string) []string {
	env = append([]string{"DISPLAY=none"}, env...) // a default, because OpenSSH before 8.4 only asks if it is set
	return append(env, "SSH_ASKPASS="+program, "SSH_ASKPASS_REQUIRE=force", socketVariable+"="+socket)
}

// CalledAsAskpass reports whether ssh has started this process with a question.
func CalledAsAskpass(args []string, getenv func(string) string) bool {
	return len(args) == 1 && getenv(socketVariable) != ""
}

// ForwardQuestion sends a question of ssh to the socket, and writes the answer to out. It returns the exit code.
func ForwardQuestion(text string, getenv func(string) string, out io.Writer) int {
	q := Question{Text: text}
	kind := getenv("SSH_ASKPASS_PROMPT")
	switch {
	case kind == "none":
		q.Kind = Notice
	case kind == "confirm", strings.Contains(text, "(yes/no"), strings.HasPrefix(text, "Please type 'yes'"):
		q.Kind = Visible
	}

	conn, err := net.Dial("unix", getenv(socketVariable))
	if err != nil {
		return 1
	}
	defer conn.Close()

	request, _ := json.Marshal(q) // it only has a string and a number
	if _, err := conn.Write(request); err != nil {
		return 1
	}
	if n, err := io.Copy(out, conn); err != nil || n == 0 {
		return 1
	}
	return 0
}
