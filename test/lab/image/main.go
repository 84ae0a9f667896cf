// Command image writes a container image of one layer from files of this
// machine, as an archive that containerd imports: the lab and "make image"
// need no Docker. The same files give the same bytes.
package main

import (
	"flag"
	"fmt"
	"os"
	"runtime"
)

const usage = `usage: image [-arch ARCH] [-user ID] [-env NAME=VALUE]... OUT.tar NAME:TAG ENTRYPOINT|- PATH=FILE...`

func main() {
	p := process{Env: []string{"PATH=/usr/local/bin:/usr/bin:/bin:/"}}
	flag.StringVar(&p.User, "user", "", "the user of the image; default: root")
	arch := flag.String("arch", runtime.GOARCH, "the processor of the programs")
	flag.Func("env", "a variable of the image", func(variable string) error {
		p.Env = append(p.Env, variable)
		return nil
	})
	flag.Parse()
	args := flag.Args()
	if len(args) < 4 {
		fmt.Fprintln(os.Stderr, usage)
		os.Exit(2)
	}
	if err := write(*arch, args[0], args[1], args[2], p, args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}
