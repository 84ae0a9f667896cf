package actions

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// unitRows returns the actions that need no kubelet.
func unitRows() []Row {
	return []Row{
		{
			Do:       decision.StartEtcd{},
			Variant:  "in a unit",
			Break:    `systemctl disable --now etcd`,
			Works:    `systemctl is-enabled etcd; healthy`,
			KillWhen: []string{`systemctl is-enabled etcd`, `pgrep -x etcd`},
			Changes:  []string{etcdUnit, enabled + etcdUnit},
		},
		{
			Do:       decision.Restart{Component: "etcd"},
			Variant:  "a unit",
			Break:    `remember_process etcd`,
			Works:    `has_ended etcd; healthy`,
			KillWhen: []string{`has_ended etcd`},
			Changes:  []string{etcdUnit},
			Restarts: []string{etcdUnit},
		},
		{
			Do:          decision.StopEtcd{},
			Variant:     "in a unit",
			Works:       `not pgrep -x etcd; not systemctl is-active etcd`,
			AfterReboot: `healthy`, // "move aside" or a rejoin follows, and only these keep the old member from starting
			Repair:      `systemctl start etcd`,
			KillWhen:    []string{`not systemctl is-active etcd`},
			Changes:     []string{etcdUnit},
		},
		{
			Do:       decision.StartUnit{Unit: "haproxy.service"},
			Break:    `systemctl disable --now haproxy`,
			Works:    `systemctl is-enabled haproxy; systemctl is-active haproxy`,
			KillWhen: []string{`systemctl is-enabled haproxy`},
			Changes:  []string{"haproxy.service", enabled + "haproxy.service"},
		},
		{
			Do: decision.GiveData{},
			Break: `systemctl stop etcd
				chown -R 0:0 /var/lib/etcd
				save $etcd_unit
				sed -i 's/^\[Service\]/&\nUser=etcd/' $etcd_unit
				systemctl daemon-reload`,
			Works: `test -z "$(find /var/lib/etcd ! -user etcd)"
				grep -x '0:0 /var/lib/etcd/member/snap/db' /var/lib/etcd-restore/kept-*/owners
				pgrep -u etcd -x etcd
				healthy`,
			Repair:   `systemctl stop etcd; chown -R 0:0 /var/lib/etcd; restore $etcd_unit; systemctl daemon-reload; systemctl start etcd`,
			KillWhen: []string{`test "$(stat -c %U /var/lib/etcd/member)" = etcd`},
			Changes:  []string{etcdUnit, "mode /var/lib/etcd"},
		},
		{
			Do:    decision.MoveAside{},
			Break: `systemctl stop etcd; cksum </var/lib/etcd/member/snap/db | remember db`,
			Works: `test -f /var/lib/etcd/member
				aside=(/var/lib/etcd-aside-*)
				test ${#aside[@]} = 1
				test "$(cksum <"$aside/member/snap/db")" = "$(recall db)"
				not systemctl is-active etcd`,
			Repair:   `rm /var/lib/etcd/member; mv /var/lib/etcd-aside-*/member /var/lib/etcd; rmdir /var/lib/etcd-aside-*; systemctl start etcd`,
			KillWhen: []string{`ls -d /var/lib/etcd-aside-*`, `test -f /var/lib/etcd-aside-*/member`, `test -f /var/lib/etcd/member`},
			Changes:  []string{"/var/lib/etcd/member", "mode /var/lib/etcd/member", "/var/lib/etcd-aside-*"},
		},
		{
			Do:      decision.SetFlag{Component: "etcd", Name: "force-new-cluster"},
			Variant: "in a unit",
			Break: `save $etcd_unit
				sed -i 's/^ExecStart=.*/& --force-new-cluster/' $etcd_unit
				systemctl daemon-reload`,
			Works:    `diff -b "$notes$etcd_unit" $etcd_unit; systemctl show -P ExecStart etcd | not grep force-new-cluster; healthy`,
			KillWhen: []string{`test -e /etc/systemd/system/.etcd-restore-etcd.service.part`, `not grep force-new-cluster $etcd_unit`},
			Changes:  []string{"/etc/systemd/system/etcd.service"},
		},
		{
			Do: decision.RemoveMember{ID: "$(recall member)"},
			Break: `etcdctl member add gone --learner --peer-urls https://127.0.0.1:2480 | awk '$1 == "Member" { print $2 }' | remember member
				raise_alarm CORRUPT "$(recall member)"`,
			Works:        `test "$(etcdctl member list | wc -l)" = 1; healthy`,
			KillWhen:     []string{`test "$(etcdctl member list | wc -l)" = 1`},
			NeedsRecover: true, // to disarm the alarm
			Changes:      []string{members, alarms, "etcd key *", answers},
		},
		{
			Do:       decision.Disarm{},
			Break:    `raise_alarm NOSPACE dead1; raise_alarm NOSPACE dead2`,
			Works:    `healthy; etcdctl put /writable yes`,
			KillWhen: []string{`test "$(etcdctl alarm list | wc -l)" = 1`},
			Changes:  []string{alarms},
		},
		{
			Do:       decision.PublishPeerURL{},
			Break:    `set_peer_url http://localhost:2380`,
			Works:    `etcdctl member list | grep -F "https://$(address):2380"`,
			KillWhen: []string{`etcdctl member list | grep -F "https://$(address):2380"`}, // it has not read the answer to its only request
			Changes:  []string{members},
		},
		{
			Do:        decision.Compact{}, // with the defragmentation
			ByRecover: true,
			Break: `for _ in {1..8}; do head -c 1M /dev/zero | tr '\0' x | etcdctl put /filler; done
				etcdctl put /filler small -w fields | sed -n 's/"Revision" : //p' | remember revision
				raise_alarm NOSPACE "$(etcdctl member list | cut -d , -f 1)"`,
			Works: `healthy
				test "$(stat -c %s /var/lib/etcd/member/snap/db)" -lt 1000000
				test "$(etcdctl get --print-value-only /filler)" = small
				find /root -name '*.db' -size +8M | grep .`,
			Repair: `find /root -name '*.db' -delete`,
			KillWhen: []string{
				`etcdctl get --keys-only --rev $(($(recall revision) - 1)) /filler 2>&1 | grep compacted`,
				`test "$(stat -c %s /var/lib/etcd/member/snap/db)" -lt 1000000`,
			},
			Changes: []string{alarms, answers, "/var/lib/etcd-restore/uploads", "/root/.config"},
		},
		{Do: preflight{}, OnlyPreview: true},
	}
}

// eventsRows returns the actions for the etcd for events.
func eventsRows() []Row {
	return []Row{{
		Do: decision.ReplaceEvents{},
		Break: `systemctl stop etcd-events
			head -c 64K /dev/urandom >/var/lib/etcd-events/member/snap/db`,
		Works: `test "$(events cp1 get --print-value-only /registry/events/kept)" = value
			test "$(events cp1 member list | grep -c ', started, .*, false$')" = 3
			test "$(events cp1 member list | wc -l)" = 3
			test ! -e /var/lib/etcd-events/.etcd-restore-member.part`,
		Repair: `rm -r /var/lib/etcd-events/member-aside-*`,
		KillWhen: []string{
			`test "$(events cp2 member list | wc -l)" = 2`,
			`test -e /var/lib/etcd-events/.etcd-restore-member.part`,
			`test ! -e /var/lib/etcd-events/member`,
			`test -e /var/lib/etcd-events/member/snap/db && events cp2 member list | grep ', started, .*, true$'`,
		},
		Changes: []string{"etcd-events.service", "/var/lib/etcd-events/member", "/var/lib/etcd-events/member-aside-*"},
	}}
}
