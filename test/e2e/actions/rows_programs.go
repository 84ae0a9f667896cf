package actions

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// programRows returns the actions that start or stop the programs of a control-plane node.
func programRows() []Row {
	return []Row{
		{
			Do: decision.EndLeftover{},
			Break: `mapfile -d '' command </proc/"$(pgrep -x etcd)"/cmdline
				halt etcd kube-apiserver
				setsid "${command[@]}" >/dev/null 2>&1 </dev/null &
				await serves
				remember_process etcd
				kill -STOP "$(recall etcd)"
				systemctl start kubelet
				await kubelet_answers`,
			Works:    `has_ended etcd; healthy`,
			KillWhen: []string{`grep -q '^ShdPnd:.*4000$' /proc/"$(recall etcd)"/status`}, // SIGTERM is pending
			Changes:  []string{kubelet, etcd, apiServer},
			Crashing: []string{etcd, apiServer},
		},
		{
			Do:      decision.StartEtcd{},
			Variant: "in a pod",
			Break: `remember_process kubelet
				kill -STOP "$(recall kubelet)"
				stop_containers etcd kube-apiserver`,
			Works:    `healthy`,
			KillWhen: []string{`has_ended kubelet`},
			Changes:  []string{kubelet, etcd, apiServer},
		},
		{
			Do:          decision.StopEtcd{},
			Variant:     "in a pod",
			Works:       `not pgrep -x etcd; not pgrep -x kubelet`,
			AfterReboot: `healthy`, // "move aside" or a rejoin follows, and only these keep the old member from starting
			Repair:      `stop_containers kube-apiserver; systemctl start kubelet`,
			KillWhen:    []string{`not pgrep -x kubelet`},
			Changes:     []string{kubelet, etcd},
		},
		{
			Do: decision.PullImage{Component: "kube-scheduler"},
			Break: `for program in /var/lib/containerd/*.overlayfs/snapshots/*/fs/usr/local/bin/kube-scheduler; do
					rm "$program"
					install /dev/null "$program"
				done
				stop_containers kube-scheduler`,
			Works:    `healthy`,
			KillWhen: []string{`not crictl inspecti "$(image_of kube-scheduler)"`},
			Changes:  []string{scheduler},
			Restarts: []string{scheduler},
			Crashing: []string{scheduler},
		},
		{
			Do:       decision.Restart{Component: "kube-scheduler"},
			Variant:  "a pod",
			Break:    `remember_process kube-scheduler`,
			Works:    `has_ended kube-scheduler; healthy`,
			KillWhen: []string{`has_ended kube-scheduler`},
			Changes:  []string{scheduler},
			Restarts: []string{scheduler},
		},
		{
			Do: decision.SetKernel{For: decision.KernelDefaults}, // the nodes share the machine's kernel, so this node only sees files
			Break: `for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=60 kernel/panic_on_oops=1 \
					kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
					remember "${setting//\//.}" <<<"${setting#*=}"
					mount --bind "$notes/${setting//\//.}" "/proc/sys/${setting%=*}"
				done
				mkdir -p /etc/sysctl.d
				save /var/lib/kubelet/config.yaml
				echo 'protectKernelDefaults: true' >>/var/lib/kubelet/config.yaml
				systemctl restart kubelet
				await not kubelet_answers`,
			Works: `grep -x 10 /proc/sys/kernel/panic
				grep -x kernel.panic=10 ` + decision.KernelFile + `
				healthy`,
			AfterReboot: `grep -x vm.overcommit_memory=1 ` + decision.KernelFile, // the lab applies no such file
			Repair: `restore /var/lib/kubelet/config.yaml
				rm ` + decision.KernelFile + `
				awk '$2 ~ "^/proc/sys/(vm|kernel)/" { print $2 }' /proc/mounts | xargs -r umount
				systemctl restart kubelet`,
			KillWhen: []string{`test -e ` + decision.KernelFile, `grep -x 10 /proc/sys/kernel/panic`},
			Changes:  []string{kubelet, decision.KernelFile},
			Crashing: []string{kubelet},
		},
		{
			Do: decision.RestoreKubeletConfig{},
			Break: `save /var/lib/kubelet/config.yaml
				rm /var/lib/kubelet/config.yaml
				systemctl restart kubelet
				await not kubelet_answers`,
			Works:    `diff <(sort /var/lib/kubelet/config.yaml) <(sort $notes/var/lib/kubelet/config.yaml); healthy`,
			Repair:   `restore /var/lib/kubelet/config.yaml`,
			KillWhen: []string{`test -e /var/lib/kubelet/.etcd-restore-config.yaml.part`, `test -e /var/lib/kubelet/config.yaml`},
			Changes:  []string{kubelet, "/var/lib/kubelet/config.yaml"},
			Crashing: []string{kubelet},
		},
		{
			Do: decision.DisableSwap{}, // the nodes share the machine's swap, so this node only sees a device
			Break: `printf '#!/bin/sh\n[ "$*" = /no-swapfile ] && umount /proc/swaps\n' | install /dev/stdin /opt/bin/swapoff
				printf 'Filename Type Size Used Priority\n/no-swapfile file 1024 0 -2\n' >"$notes/swaps"
				mount --bind "$notes/swaps" /proc/swaps
				touch /etc/fstab
				save /etc/fstab /var/lib/kubelet/config.yaml
				echo '/no-swapfile none swap sw 0 0' >>/etc/fstab
				sed -i /failSwapOn/d /var/lib/kubelet/config.yaml
				systemctl restart kubelet`,
			Works: `not grep no-swapfile /proc/swaps
				grep -x '# /no-swapfile none swap sw 0 0' /etc/fstab
				is_masked swap.target
				healthy`,
			Repair:   `restore /etc/fstab /var/lib/kubelet/config.yaml; rm /opt/bin/swapoff; systemctl unmask swap.target`,
			KillWhen: []string{`grep '^# /no-swapfile' /etc/fstab`, `is_masked swap.target`, `not grep no-swapfile /proc/swaps`},
			Changes:  []string{kubelet, "/etc/fstab", "/etc/systemd/system/swap.target"},
			Crashing: []string{kubelet},
		},
		{
			Do:       decision.StartRuntime{},
			Break:    `systemctl disable --now containerd`,
			Works:    `systemctl is-enabled containerd; healthy`,
			KillWhen: []string{`systemctl is-enabled containerd`, `test -S /run/containerd/containerd.sock`},
			Changes:  []string{containerd, enabled + containerd},
		},
		{
			Do:          decision.StartRuntime{WithoutKubelet: true},
			Variant:     "without kubelet",
			Break:       `systemctl stop containerd`,
			Works:       `not systemctl is-active kubelet; systemctl is-active containerd; crictl version`,
			AfterReboot: `healthy`, // the kubelet only stays stopped for the restore or the rejoin that follows
			Repair:      `systemctl start kubelet`,
			KillWhen:    []string{`not pgrep -x kubelet`},
			Changes:     []string{containerd, kubelet},
		},
		{
			Do:       decision.StartKubelet{},
			Break:    `systemctl disable --now kubelet`,
			Works:    `systemctl is-enabled kubelet; healthy`,
			KillWhen: []string{`systemctl is-enabled kubelet`, `pgrep -x kubelet`},
			Changes:  []string{kubelet, enabled + kubelet},
		},
		{
			Do:       decision.RestartKubelet{},
			Break:    `remember_process kubelet`,
			Works:    `has_ended kubelet; healthy`,
			KillWhen: []string{`has_ended kubelet`},
			Changes:  []string{kubelet},
			Restarts: []string{kubelet},
		},
	}
}
