package actions

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// objectRows returns the actions that change objects through the API server.
func objectRows() []Row {
	return []Row{
		{
			Do: decision.PublishAddress{},
			Break: `old=$(address | sed 's/[0-9]*$/99/')
				kubectl -n kube-system create configmap kube-proxy --from-literal "kubeconfig.conf=server: https://$old:6443"
				remember_process kube-proxy "$(kube_proxy)"
				set_peer_url "https://$old:2380"
				etcdctl snapshot save $notes/db # etcd commits the change to its database`,
			Works: `has_ended kube-proxy
				etcdctl member list | grep -F "https://$(address):2380"
				kubectl -n kube-system get configmap kube-proxy -o yaml | grep -F "https://$(address):6443"
				healthy`,
			Repair:   `kubectl -n kube-system delete configmap kube-proxy`,
			KillWhen: []string{`etcdctl get /registry/configmaps/kube-system/kube-proxy | grep -aF "https://$(address):6443"`},
			Changes:  []string{members, configMaps + "kube-system/kube-proxy", "container sleep"}, // that is the lab's kube-proxy
		},
		{
			Do:       decision.PublishDataDir{},
			Break:    `edit_kubeadm_config 's|dataDir: /var/lib/etcd|&-old|'`,
			Works:    `kubeadm_config | grep 'dataDir: /var/lib/etcd$'; grep -r 'dataDir: /var/lib/etcd-old' /var/lib/etcd-restore/kept-*`,
			KillWhen: []string{`ls /var/lib/etcd-restore/kept-*/configmaps/kubeadm-config/*`},
			Changes:  []string{kubeadmConfig},
		},
		{
			Do:        decision.SetFlag{},
			Variant:   "in kubeadm-config",
			ByRecover: true, // so that the test also covers the diagnosis
			Break: `install -D -m 600 /etc/kubernetes/admin.conf /root/.kube/config
				save_kubeadm_config
				edit_kubeadm_config 's|apiServer: {}|apiServer: {extraArgs: [{name: etcd-servers, value: "https://127.0.0.1:2479"}]}|'`,
			Works:    `kubeadm_config | grep -F https://127.0.0.1:2379`,
			Repair:   `restore_kubeadm_config; rm -r /root/.kube`,
			KillWhen: []string{`ls /var/lib/etcd-restore/kept-*/configmaps/kubeadm-config/*`},
			Changes:  []string{kubeadmConfig, answers, "/root/.config"},
		},
		{
			Do:       decision.MarkControlPlane{Taint: true},
			Break:    `kubectl label node cp1 node-role.kubernetes.io/control-plane-`,
			Works:    `kubectl get node -l node-role.kubernetes.io/control-plane -o 'jsonpath={.items[*].spec.taints[*].key}' | grep -F control-plane`,
			Repair:   `kubectl taint node cp1 node-role.kubernetes.io/control-plane-`,
			KillWhen: []string{`etcdctl get /registry/minions/cp1 | grep -aF node-role.kubernetes.io/control-plane`},
			Changes:  []string{"etcd role of the Node"},
		},
	}
}
