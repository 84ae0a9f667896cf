package actions

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// fileRows returns the actions that change the files of a control-plane node. The slowest ones come first.
func fileRows() []Row {
	return []Row{
		{
			Do:    decision.ChangeAddress{Address: "$(address)"},
			Moves: true,
			Break: `save $pki/apiserver.key
				sed -n 's/.*--advertise-address=//p' $manifests/kube-apiserver.yaml | remember old`,
			Works: `not grep -rwF "$(recall old)" /etc/kubernetes /etc/hosts /var/lib/kubelet/kubeadm-flags.env
				etcdctl --endpoints "https://$(address):2379" endpoint health
				curl -fsS -m 2 --cacert $pki/ca.crt "https://$(address):6443/readyz"
				healthy`,
			Repair:   `set_peer_url "https://$(address):2380"`,
			KillWhen: []string{`not is_unchanged $pki/apiserver.key`, `grep -wF "$(address)" $manifests/kube-apiserver.yaml`},
			Changes: []string{
				kubelet, etcd, "container kube-*", members, "/etc/hosts", "/etc/kubernetes/*.conf", "/var/lib/kubelet/kubeadm-flags.env",
				manifests + "etcd.yaml", manifests + "kube-apiserver.yaml", pki + "apiserver.*", pki + "etcd/peer.*", pki + "etcd/server.*",
			},
		},
		{
			Do: decision.SetHostname{},
			Break: `halt etcd kube-apiserver kube-controller-manager kube-scheduler
				hostname renamed
				echo renamed >/etc/hostname
				systemctl start kubelet
				await has_pod etcd-renamed
				await serves`,
			Works: `test "$(hostname) $(cat /etc/hostname)" = 'cp1 cp1'
				not has_pod renamed
				healthy`,
			KillWhen: []string{`grep -x cp1 /etc/hostname`, `test "$(hostname)" = cp1`},
			Changes:  []string{kubelet, containers, "host name", "/etc/hostname"},
			Crashing: []string{containers},
		},
		{
			Do:      decision.SetFlag{Component: "kube-apiserver", Name: "etcd-servers", Value: "https://127.0.0.1:2379"},
			Variant: "in a pod",
			Break: `save_kubeadm_config
				edit_kubeadm_config 's|apiServer: {}|apiServer: {extraArgs: [{name: etcd-servers, value: "https://127.0.0.1:2479"}]}|'
				break_api_server 's|127.0.0.1:2379|127.0.0.1:2479|'`,
			Works:    `is_unchanged $manifests/kube-apiserver.yaml; healthy; kubeadm_config | grep -F https://127.0.0.1:2379`,
			Repair:   `restore_kubeadm_config`,
			KillWhen: []string{`test -e /etc/kubernetes/.etcd-restore-kube-apiserver.yaml`, `is_unchanged $manifests/kube-apiserver.yaml`},
			Changes:  []string{kubelet, apiServer, kubeadmConfig, manifests + "kube-apiserver.yaml"},
			Crashing: []string{apiServer},
		},
		{
			Do: decision.RevertManifest{Component: "kube-apiserver"},
			Break: `await has_ready_mirror kube-apiserver
				break_api_server 's|image: .*|&-mistyped|'`,
			Works:    `is_unchanged $manifests/kube-apiserver.yaml; healthy`,
			KillWhen: []string{`test -e /etc/kubernetes/.etcd-restore-kube-apiserver.yaml`, `is_unchanged $manifests/kube-apiserver.yaml`},
			Changes:  []string{kubelet, apiServer, manifests + "kube-apiserver.yaml"},
		},
		{
			Do: decision.SetDataDir{}, // without an API server, so that the kubelet does not learn of the empty cluster
			Break: `save $manifests/etcd.yaml $manifests/kube-apiserver.yaml
				rm $manifests/kube-apiserver.yaml
				stop_containers kube-apiserver
				remember_process etcd
				edit $manifests/etcd.yaml 's|--data-dir=.*|--data-dir=/var/lib/mistyped|'
				await has_ended etcd
				await etcdctl endpoint health`,
			Works:    `is_unchanged $manifests/etcd.yaml; serves; etcdutl snapshot status "$(ls /var/lib/etcd-restore/kept-*/container.db | head -n 1)"`,
			Repair:   `restore $manifests/kube-apiserver.yaml`,
			KillWhen: []string{`ls /var/lib/etcd-restore/kept-*/container.db`, `test -e /etc/kubernetes/.etcd-restore-etcd.yaml`},
			Changes:  []string{kubelet, etcd, "etcd *", manifests + "etcd.yaml"}, // etcd has served an empty cluster
		},
		{
			Do:       decision.MoveStray{File: "kube-scheduler.yaml.bak"},
			Break:    `cp $manifests/kube-scheduler.yaml /etc/kubernetes/copy; mv /etc/kubernetes/copy $manifests/kube-scheduler.yaml.bak`,
			Works:    `test ! -e $manifests/kube-scheduler.yaml.bak; ls /var/lib/etcd-restore/kept-*$manifests/kube-scheduler.yaml.bak; healthy`,
			KillWhen: []string{`ls /var/lib/etcd-restore/kept-*$manifests/kube-scheduler.yaml.bak`},
			Changes:  []string{kubelet, scheduler, manifests + "kube-scheduler.yaml.bak"},
		},
		{
			Do: decision.RestoreManifest{Component: "kube-scheduler"},
			Break: `mv $manifests/kube-scheduler.yaml /root
				await not has_pod kube-scheduler`,
			Works:    `cmp /root/kube-scheduler.yaml $manifests/kube-scheduler.yaml; healthy`,
			Repair:   `rm /root/kube-scheduler.yaml`,
			KillWhen: []string{`test -e /etc/kubernetes/.etcd-restore-kube-scheduler.yaml`, `test -e $manifests/kube-scheduler.yaml`},
			Changes:  []string{kubelet, scheduler, manifests + "kube-scheduler.yaml"},
		},
		{
			Do: decision.RenewCertificates{},
			Break: `expire $pki/ca <$pki/apiserver-kubelet-client.crt | remember expired
				recall expired >$pki/apiserver-kubelet-client.crt
				expired=$(client_of /etc/kubernetes/admin.conf | expire $pki/ca | base64 -w0)
				sed -i "s|client-certificate-data: .*|client-certificate-data: $expired|" /etc/kubernetes/admin.conf
				save /etc/kubernetes/admin.conf
				install -D -m 600 /etc/kubernetes/admin.conf /root/.kube/config`,
			Works: `is_pair $pki/apiserver-kubelet-client $pki/ca
				kubectl --kubeconfig /etc/kubernetes/admin.conf get node cp1
				kubectl --kubeconfig /root/.kube/config get node cp1`,
			Repair:   `rm -r /root/.kube`,
			KillWhen: []string{`not is_unchanged /etc/kubernetes/admin.conf`, `test -e /root/.kube/config.part`},
			Changes:  []string{"/etc/kubernetes/admin.conf", "/root/.kube/config", pki + "apiserver-kubelet-client.*"},
		},
		{
			Do:       decision.CreateCertificate{Name: "etcd-peer"},
			Break:    `rm $pki/etcd/peer.key`,
			Works:    `is_pair $pki/etcd/peer $pki/etcd/ca -verify_ip "$(address)"`,
			KillWhen: []string{`test -e $pki/etcd/peer.key`},
			Changes:  []string{pki + "etcd/peer.*"},
		},
	}
}
