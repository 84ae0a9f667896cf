package arch

import "slices"

// Module is the path of the module under test.
const Module = "github.com/etcd-restore/etcd-restore"

// anywhere returns the packages that every package may import, because they only contain the project's vocabulary.
func anywhere() []string {
	return []string{"internal/base/hint", "internal/base/outage", "internal/base/reason", "internal/base/rules", "internal/base/runid", "internal/base/runner", "internal/base/promptclock"}
}

// Row has the rules for the imports of one package.
type Row struct {
	Package string   // relative to the module
	May     []string // packages of this module that it may import directly
	Never   []Ban    // packages that it must not import, not even through another package of this module
}

// Ban forbids a package, or with a trailing /... also all packages below it.
type Ban struct {
	Import  string
	Instead string
}

// Table returns a row for every package, by level, the lowest first.
func Table() []Row {
	const (
		textencoding = "internal/base/textencoding"
		typedjson    = "internal/base/typedjson"
		durable      = "internal/base/durable"
		yamledit     = "pkg/internal/kube/yamledit"
		boltfile     = "pkg/internal/db/boltfile"
		lowpriority  = "internal/base/lowpriority"
		logentry     = "pkg/internal/db/logentry"
		repair       = "pkg/internal/db/repair"
		logcheck     = "pkg/internal/db/logcheck"
		keyset       = "pkg/internal/db/keyset"
		zstdframes   = "pkg/internal/db/zstdframes"
		mounttable   = "internal/base/mounttable"
		ctxio        = "internal/base/ctxio"
		datalock     = "pkg/internal/db/datalock"
		ioerr        = "internal/base/ioerr"
		logerror     = "internal/base/logerror"
		localapi     = "pkg/internal/host/localapi"
		consistency  = "pkg/internal/db/consistency"
		nodebackup   = "pkg/internal/host/nodebackup"
		manualedits  = "pkg/internal/host/manualedits"
		kubeadmcmd   = "pkg/internal/host/kubeadmcmd"
		downgrade    = "pkg/internal/host/downgrade"
		dangling     = "pkg/internal/kube/dangling"
		machines     = "pkg/internal/kube/machines"
		unitfile     = "pkg/internal/host/unitfile"
		systemd      = "pkg/internal/host/systemd"
		foreign      = "pkg/internal/host/foreign"
		barrier      = "pkg/internal/host/barrier"
		mounts       = "internal/base/mounts"
		identity     = "pkg/internal/host/identity"
		process      = "pkg/internal/host/process"
		layout       = "pkg/internal/host/layout"
		fact         = "internal/base/fact"
		runstate     = "internal/protocol/runstate"
		once         = "internal/link/idempotent"
		nodeapi      = "internal/protocol/nodeapi"
		spread       = "internal/protocol/distribute"
		follow       = "internal/protocol/runwatch"
		procedures   = "plugins/etcdrestore/internal/procedures"
		fleet        = "plugins/etcdrestore/internal/procedures/fleet"
		archivers    = "plugins/etcdrestore/internal/procedures/archivers"
		english      = "internal/base/english"
		effect       = "internal/base/effect"
		history      = "internal/base/history"
		nodepath     = "internal/base/nodepath"
		filemode     = "internal/base/filemode"
		symlinks     = "internal/base/symlinks"
		hashed       = "internal/base/hashed"
		unpacked     = "internal/base/unpacked"
		urgent       = "internal/base/urgent"
		taken        = "internal/protocol/taken"
		scratch      = "internal/base/scratch"
		blocks       = "internal/link/blockdiff"
		growth       = "internal/archive/growth"
		disk         = "internal/base/disk"
		jobid        = "internal/archive/jobid"
		podspec      = "internal/archive/podspec"
		archivejobs  = "plugins/etcdrestore/internal/procedures/archivejobs"
		runsettings  = "internal/run/settings"
		components   = "pkg/internal/kube/components"
		secretcopy   = "pkg/internal/kube/secretcopy"
		etcdca       = "pkg/internal/host/etcdca"
		shellword    = "pkg/shellword"
		jsonfield    = "pkg/jsonfield"
		schema       = "pkg/schema"
		membership   = "pkg/membership"
		newfile      = "pkg/newfile"
		revision     = "pkg/revision"
		keyspace     = "pkg/keyspace"
		snapshot     = "pkg/snapshot"
		datadir      = "pkg/datadir"
		evidence     = "pkg/evidence"
		restore      = "pkg/restore"
		salvage      = "pkg/salvage"
		etcdclient   = "pkg/etcdclient"
		staticpod    = "pkg/staticpod"
		kubeadm      = "pkg/kubeadm"
		journal      = "pkg/journal"
		workflow     = "pkg/workflow"
		cri          = "pkg/cri"
		kubelet      = "pkg/kubelet"
		node         = "pkg/node"
		preflight    = "pkg/preflight"
		apiserver    = "pkg/apiserver"
		noderun      = "pkg/internal/run/noderun"
		noderest     = "pkg/noderestore"
		replace      = "pkg/internal/run/replace"
		noderejoin   = "pkg/noderejoin"
		rebuild      = "pkg/noderebuild"
		nodeprune    = "pkg/nodeprune"
		proof        = "pkg/proof"
		prompt       = "plugins/internal/prompt"
		rendezvous   = "pkg/rendezvous"
		topology     = "pkg/topology"
		recovery     = "pkg/recovery"
		kubeobject   = "pkg/kubeobject"
		nodeprogram  = "internal/link/nodeprogram"
		delivery     = "internal/link/delivery"
		transport    = "pkg/transport"
		local        = "pkg/transport/local"
		ssh          = "pkg/transport/ssh"
		detached     = "pkg/transport/detached"
		store        = "pkg/transport/store"
		sweep        = "pkg/transport/sweep"
		helperpod    = "pkg/transport/pod"
		dense        = "internal/link/dedup"
		peer         = "pkg/transport/internal/peer"
		procattr     = "pkg/transport/internal/procattr"
		encrypted    = "internal/link/sudostream"
		askpass      = "internal/link/askpass"
		agentpod     = "pkg/agentpod"
		control      = "pkg/controlplane"
		iostreams    = "plugins/internal/iostreams"
		secret       = "plugins/internal/secret"
		exitcode     = "plugins/internal/exitcode"
		output       = "plugins/internal/output"
		progress     = "plugins/internal/progress"
		command      = "plugins/internal/command"
		buildinfo    = "plugins/internal/buildinfo"
		savefile     = "plugins/internal/savefile"
		snapshotx    = "plugins/snapshotx"
		etcdrest     = "plugins/etcdrestore"
		page         = "plugins/etcdrestore/internal/commands/page"
		display      = "plugins/etcdrestore/internal/commands/display"
		cli          = "plugins/etcdrestore/internal/commands/cli"
		results      = "plugins/etcdrestore/internal/commands/results"
		etcdtest     = "test/support/etcdtest"
		need         = "test/support/need"
		linux        = "test/support/linux"
		bucket       = "pkg/bucket"
		bktstore     = "pkg/bucket/internal/store"
		httplimit    = "pkg/bucket/internal/httplimit"
		directory    = "pkg/bucket/internal/directory"
		s3           = "pkg/bucket/internal/s3"
		awsconfig    = "pkg/bucket/internal/s3/awsconfig"
		azure        = "pkg/bucket/internal/azure"
		archive      = "pkg/archive"
		archiver     = "pkg/archiver"
		statemachine = "pkg/archiver/internal/statemachine"
		archstatus   = "pkg/archiverstatus"
		archpods     = "pkg/archivepods"
		drill        = "pkg/drill"
		archiveinput = "plugins/internal/archiveinput"
		encryption   = "pkg/encryption"
		enccheck     = "pkg/encryptioncheck"
		kubediff     = "pkg/kubediff"
		derived      = "pkg/internal/kube/derived"
		kubelog      = "pkg/kubelog"
		undo         = "pkg/undo"
		podmember    = "internal/host/podmember"
		apilink      = "internal/link/apilink"
		kubelist     = "internal/kube/kubelist"
		keydiff      = "internal/kube/keydiff"
		absence      = "internal/kube/absentnodes"
		podexec      = "internal/link/podexec"
		nodevolume   = "pkg/nodevolume"
		statefulset  = "plugins/etcdrestore/internal/procedures/statefulset"
	)
	return []Row{
		// The lowest level: only files.
		{"internal/base/reason", nil, ground()},
		{"internal/base/runid", nil, ground()},
		{"internal/base/promptclock", nil, ground()},
		{"internal/base/outage", nil, ground()},
		{shellword, nil, ground()},
		{"internal/base/hint", []string{shellword}, ground()},
		{jobid, nil, ground()},
		{hashed, nil, ground()},
		{unpacked, nil, ground()},
		{urgent, nil, ground()},
		{english, nil, ground()},
		{"internal/base/runner", nil, ground()},
		{textencoding, nil, ground()},
		{typedjson, nil, ground()},
		{durable, nil, ground()},
		{yamledit, nil, ground()},
		{boltfile, nil, ground()},
		{keyset, nil, ground()},
		{lowpriority, []string{urgent}, ground()},
		{zstdframes, nil, ground()},
		{ctxio, nil, ground()},
		{mounttable, nil, ground()},
		{logerror, nil, ground()},
		{ioerr, []string{durable}, ground()},
		{jsonfield, nil, ground()},
		{fact, nil, ground()},
		{"internal/base/rules", nil, ground()},
		{runsettings, nil, ground()},
		{effect, nil, ground()},
		{nodepath, nil, ground()},
		{filemode, nil, ground()},
		{symlinks, nil, ground()},
		{scratch, nil, ground()},
		{growth, nil, ground()},
		{disk, nil, ground()},
		{components, nil, ground()},
		{etcdca, nil, ground()},
		{secretcopy, nil, ground()},
		{schema, nil, ground()},
		{datalock, []string{schema}, ground()},
		{membership, nil, ground()},
		{newfile, []string{durable}, ground()},
		{revision, nil, append(ground(), Ban{"*.*/...", "revision is arithmetic: pass it plain numbers"})},
		{history, []string{revision}, ground()},
		{keyspace, []string{boltfile, keyset, schema}, ground()},
		{snapshot, []string{hashed, unpacked, ctxio, ioerr, durable, boltfile, keyset, schema, datalock, membership, keyspace}, ground()},
		{mounts, []string{symlinks, mounttable}, ground()},
		{datadir, []string{mounttable, durable, boltfile, schema, membership, snapshot}, ground()},
		{logentry, []string{datadir}, ground()},
		{logcheck, []string{boltfile, schema, snapshot, datadir, logentry}, ground()},
		{evidence, []string{schema, revision, snapshot, datadir}, ground()},
		{restore, []string{unpacked, mounts, lowpriority, durable, boltfile, schema, datalock, membership, revision, keyspace, snapshot, datadir, evidence}, ground()},
		{repair, []string{boltfile, schema, snapshot, datadir, logentry, logcheck}, ground()},
		{salvage, []string{scratch, repair, durable, newfile, boltfile, schema, datalock, keyspace, snapshot, datadir, logentry, logcheck}, ground()},
		{encryption, nil, ground()},

		// Archives: the history of a cluster, in a directory or bucket.
		{bktstore, nil, library()},
		{httplimit, []string{ctxio}, library()},
		{directory, []string{mounttable, mounts, ctxio, durable, newfile, bktstore}, library()},
		{awsconfig, []string{textencoding, bktstore}, library()},
		{s3, []string{shellword, ctxio, textencoding, bktstore, httplimit, awsconfig}, library()},
		{azure, []string{durable, shellword, bktstore, httplimit}, library()},
		{bucket, []string{bktstore, httplimit, directory, s3, azure}, library()},
		{archive, []string{scratch, ioerr, durable, textencoding, boltfile, zstdframes, schema, keyspace, snapshot, bucket}, library()},
		{archstatus, []string{growth, bucket}, library()},
		{statemachine, []string{bucket, archive}, library()},
		{archiver, []string{ctxio, archstatus, durable, keyspace, snapshot, etcdclient, bucket, archive, statemachine}, library()},

		// One service or part of a node each.
		{etcdclient, []string{hashed, shellword, textencoding, newfile}, library()},
		{consistency, []string{jsonfield, etcdclient}, library()},
		{staticpod, []string{yamledit}, ground()},
		{unitfile, []string{staticpod}, settings()},
		{kubeadm, []string{etcdca, yamledit, unitfile}, settings()},
		{podmember, []string{staticpod, etcdclient}, live()},
		{nodebackup, []string{filemode, components, staticpod, kubeadm}, settings()},
		{manualedits, []string{components}, live()},
		{kubeadmcmd, []string{components}, live()},
		{identity, nil, ground()},
		{systemd, []string{ctxio, durable, logerror}, live()},
		{process, nil, live()},
		{layout, []string{process, kubeadm}, live()},
		{cri, []string{logerror}, live()},
		{kubelet, []string{process}, live()},
		{kubelist, nil, live()},
		{apiserver, []string{kubelist, components, staticpod, kubeadm}, live()},
		{localapi, []string{apiserver}, live()},
		{rendezvous, nil, silent()},
		{drill, []string{scratch, keyspace, membership, restore, snapshot, etcdclient}, library()},
		{control, []string{logerror, ctxio, durable, cri}, live()},
		{journal, []string{durable}, ground()},
		{workflow, []string{journal}, ground()},

		// Operations on one node.
		{foreign, []string{durable}, silent()},
		{barrier, []string{foreign, durable, mounts, datadir, journal}, silent()},
		{node, []string{history, podmember, disk, bucket, barrier, components, archstatus, schema, snapshot, datadir, logcheck, repair, evidence, etcdclient, staticpod, kubeadm, nodebackup, unitfile, systemd, process, layout, mounts, identity, journal, cri, kubelet, apiserver, localapi}, live()},
		{topology, []string{effect, history, repair, kubelist, nodepath, schema, english, barrier, components, fact, archstatus, jsonfield, etcdclient, consistency, revision, snapshot, datadir, evidence, staticpod, kubeadm, systemd, layout, mounts, identity, cri, node}, live()},
		{preflight, []string{history, identity, keyspace, etcdca, components, topology, machines, durable, schema, membership, snapshot, datadir, restore, encryption, enccheck, staticpod, kubeadm, unitfile, layout, cri, journal, apiserver, rendezvous, node}, silent()},
		{noderun, []string{
			english, logerror,
			barrier, components, runsettings, ctxio, durable, datadir, evidence, etcdclient, staticpod, kubeadm, unitfile, systemd, process, mounts, journal, workflow, cri, kubelet, control, apiserver, localapi, node,
		}, silent()},
		{noderest, []string{
			taken, absence, machines,
			jsonfield, foreign, barrier, topology, components, runsettings, ctxio, archstatus, typedjson, staticpod, downgrade, dangling,
			lowpriority, durable, schema, datalock, membership, revision, keyspace, snapshot, datadir, evidence, restore, salvage, etcdclient,
			kubeadm, journal, workflow, cri, kubelet, control, apiserver, rendezvous, node, preflight, kubeobject, noderun,
		}, silent()},
		{replace, []string{ctxio, durable, jsonfield, schema, etcdclient, consistency, node, noderun}, silent()},
		{noderejoin, []string{
			replace, apiserver, jsonfield, foreign, process, rendezvous, runsettings, topology, ctxio, typedjson, durable, datadir, evidence, etcdclient, consistency, journal, workflow, control, cri, kubeadm, node, noderun,
		}, silent()},
		{rebuild, []string{
			scratch,
			components, runsettings, machines, schema, encryption, enccheck, staticpod,
			control, english, foreign,
			filemode, typedjson, nodebackup, manualedits, kubeadmcmd, layout, cri, kubelet, ctxio, archstatus, durable, membership, keyspace, snapshot, datadir, restore, kubeadm, journal, workflow, apiserver, kubeobject, noderun,
		}, silent()},
		{nodeprune, []string{foreign, barrier, durable, datadir, journal, noderest, noderejoin, rebuild}, silent()},
		{nodevolume, []string{
			disk, podmember, durable, lowpriority, datadir, etcdclient, evidence, jsonfield, node, noderest, replace, restore,
		}, silent()},
		{proof, []string{absence, english, fact, jsonfield, revision, datadir, etcdclient, consistency, layout, kubeadm, journal, apiserver, node, noderest, noderejoin}, silent()},

		// A whole control plane.
		{nodeprogram, nil, live()},
		{once, nil, live()},
		{dense, nil, live()},
		{peer, nil, live()},
		{transport, []string{unpacked, urgent, dense, peer, once, nodeprogram, ctxio, durable}, live()},
		{delivery, []string{nodeprogram, transport}, live()},
		{apilink, []string{transport}, live()},
		{podexec, []string{apilink, transport}, live()},
		{procattr, nil, live()},
		{local, []string{transport, procattr}, live()},
		{askpass, nil, live()},
		{encrypted, nil, live()},
		{ssh, []string{scratch, askpass, encrypted, shellword, delivery, nodeprogram, newfile, transport, procattr}, live()},
		{store, []string{hashed, dense, peer, lowpriority, durable, newfile, transport}, live()},
		{detached, []string{durable, transport, procattr}, live()},
		{sweep, []string{delivery, nodeprogram, durable, transport}, live()},
		{podspec, nil, live()},
		{helperpod, []string{once, delivery, nodeprogram, podexec, podspec, kubeadm, layout, apiserver, transport}, live()},
		{agentpod, []string{durable, staticpod, transport, detached}, live()},
		{archpods, []string{bucket, podspec}, live()},
		{archivejobs, []string{jobid, bucket, podspec, archpods}, live()},
		{runstate, []string{jsonfield, journal, topology, noderest, noderejoin, rebuild, transport}, silent()},
		{blocks, []string{transport}, silent()},
		{nodeapi, []string{
			hashed, urgent, absence, keydiff, blocks, nodeprogram,
			once, runstate, runsettings, journal, jsonfield, nodeprune, rebuild, noderejoin, noderest, preflight, proof, salvage, schema, topology, transport,
			sweep, nodevolume,
		}, silent()},
		{follow, []string{nodeapi, runstate, transport}, silent()},
		{spread, []string{dense, nodeapi, topology, english, newfile, transport}, silent()},
		{recovery, []string{
			hashed, urgent, keydiff, evidence, spread, follow, nodeapi, runstate, runsettings, ctxio, typedjson, components, downgrade, machines, noderun, journal, membership, noderest, preflight,
			restore, revision, schema, snapshot, topology, transport, workflow,
		}, silent()},
		{statefulset, []string{apilink, delivery, shellword, archpods, archstatus, etcdclient, logerror, podexec, podmember, podspec, runstate, journal, preflight, revision, topology, transport}, silent()},

		// The file of each save command.
		{savefile, []string{newfile, snapshot}, library()},

		// The procedures of a workstation.
		{fleet, []string{
			hashed, snapshot, taken, absence, nodepath, savefile, scratch, blocks, "internal/protocol/distribute",
			english, follow, nodeapi, runstate, evidence, journal, jsonfield, newfile, node, rebuild, noderejoin, noderest, proof, recovery,
			topology, transport, helperpod, sweep, workflow, statefulset,
		}, silent()},
		{procedures + "/save", []string{history, nodepath, fleet, nodeapi, salvage, savefile, snapshot, topology, transport}, silent()},
		{procedures + "/restore", []string{hashed, unpacked, urgent, spread, nodepath, nodeapi, transport, fleet, journal, preflight, recovery, restore, snapshot, topology}, silent()},
		{procedures + "/remedy", []string{effect, english, history, nodepath, nodeapi, fleet, procedures + "/restore", procedures + "/save", datadir, jsonfield, preflight, salvage, snapshot, topology, transport}, silent()},
		{procedures + "/olddata", []string{
			fleet, nodeapi, runstate, journal, noderest, recovery, salvage, shellword, transport,
		}, silent()},
		{procedures + "/rejoin", []string{fleet, nodeapi, runstate, noderejoin, proof, shellword, topology, transport}, silent()},
		{procedures + "/rebuild", []string{fleet, nodeapi, runstate, journal, rebuild, transport}, silent()},
		{procedures + "/stateful", []string{
			urgent, spread, procedures + "/olddata", procedures + "/restore", fleet, nodeapi, runstate, statefulset, journal, nodeprune, noderejoin, noderest, nodevolume, preflight, recovery, salvage, schema,
			runsettings, snapshot, topology, transport, workflow,
		}, silent()},
		{archivers, []string{statefulset, archivejobs, fleet, nodeapi, archive, archpods, archstatus, bucket, topology, transport}, silent()},

		// Kubernetes objects in a snapshot.
		{kubeobject, []string{secretcopy, schema, keyspace, encryption}, live()},
		{enccheck, []string{schema, keyspace, encryption, kubeobject}, live()},
		{taken, []string{snapshot, kubeobject}, live()},
		{dangling, []string{keyspace, kubeobject}, live()},
		{machines, []string{history, schema, keyspace, snapshot, kubeobject}, live()},
		{downgrade, []string{components, yamledit, keyspace, snapshot, staticpod, kubeadm, kubeadmcmd, manualedits, kubeobject}, live()},
		{kubediff, []string{kubelist, secretcopy, encryption, kubeobject}, live()},
		{derived, []string{kubeobject}, live()},
		{kubelog, []string{derived, durable, ioerr, schema, keyspace, snapshot, archive, kubeobject, kubediff}, live()},
		{undo, []string{kubelist, derived, shellword, kubeobject, kubediff}, live()},
		{keydiff, []string{english, etcdclient, kubeobject, kubediff}, live()},
		{absence, []string{kubelist, keyspace, kubeobject}, live()},

		// The procedure that uses the checks of all others.
		{procedures + "/ready", []string{
			taken, spread, nodepath,
			archivejobs, archivers, disk, english, fleet, procedures + "/restore", archive, bucket, encryption, enccheck, rebuild, noderest, preflight,
			recovery, shellword, snapshot, topology, helperpod,
		}, silent()},

		// The command trees.
		{iostreams, nil, tree()},
		{exitcode, []string{datadir, etcdclient, keyspace, newfile, restore, revision, salvage, snapshot}, tree()},
		{output, []string{shellword, iostreams}, tree()},
		{secret, []string{iostreams}, tree()},
		{secret + "/secrettest", []string{secret}, tree()},
		{progress, []string{iostreams, output}, tree()},
		{prompt, []string{iostreams}, tree()},
		{command, []string{exitcode, output, secret}, tree()},
		{buildinfo, nil, tree()},
		{archiveinput, []string{filemode, jobid, nodepath, scratch, bucket, archive, archstatus, newfile, iostreams, exitcode, output}, tree()},
		{snapshotx, []string{
			unpacked, disk, growth, bucket, archive, archiver, archstatus, archiveinput, jsonfield, durable, schema, membership, newfile, revision, keyspace, snapshot, datadir, evidence, restore, salvage, etcdclient,
			iostreams, exitcode, output, progress, command, buildinfo, savefile, secret,
		}, tree()},
		{"cmd/etcdctl-snapshot-x", []string{snapshotx}, tree()},
		{page, []string{output}, printing()},
		{display, []string{runstate, journal, page, iostreams, output, progress}, printing()},
		{cli, []string{
			apilink, nodepath,
			archivejobs, fleet, nodeapi, runstate, kubediff, kubeobject, newfile, rebuild, noderest, proof, salvage, snapshot, topology, transport, local,
			filemode, nodeprogram, delivery, helperpod, ssh, askpass, display, page, archiveinput, command, exitcode, iostreams, output, progress, prompt, buildinfo, statefulset, runsettings,
		}, printing()},
		{results, []string{
			archivers, english, nodeapi, bucket, journal, kubeadm, rebuild, noderejoin, noderest, proof, topology, sweep, cli, page, output,
		}, printing()},
		{"plugins/etcdrestore/internal/commands/archive", []string{
			statefulset, archivejobs, archivers, disk, english, fleet, growth, jobid, archive, archpods, archstatus, bucket, drill, enccheck, jsonfield, kubeobject, newfile, rebuild, snapshot, topology,
			transport, helperpod, cli, page, results, archiveinput, command, exitcode, output,
		}, printing()},
		{"plugins/etcdrestore/internal/commands/cluster", []string{
			hashed, urgent, absence, effect, keydiff, kubelist, nodepath, savefile,
			archivejobs, archivers, english, fleet, procedures + "/olddata", procedures + "/ready", procedures + "/rebuild", procedures + "/rejoin", procedures + "/restore", procedures + "/save", nodeapi,
			runstate, runsettings, archive, archpods, journal, jsonfield, kubeadm, kubediff, kubeobject, newfile, node, rebuild, noderejoin,
			noderest, preflight, proof, recovery, snapshot, topology, transport, helperpod, ssh, cli, display, page, results, archiveinput, command,
			exitcode, iostreams, output, procedures + "/stateful", statefulset, procedures + "/remedy", prompt, scratch, workflow,
		}, printing()},
		{"plugins/etcdrestore/internal/commands/node", []string{
			hashed, urgent, absence, keydiff, cri, evidence, kubelet, symlinks, savefile, scratch, blocks, delivery, disk, kubeobject, procedures + "/restore",
			english, procedures + "/save", nodeapi, runstate, runsettings, agentpod, archstatus, datadir, etcdclient, journal, jsonfield, kubeadm, newfile, node,
			nodeprune, rebuild, noderejoin, noderest, preflight, proof, salvage, snapshot, staticpod, topology, transport, detached, store, sweep,
			workflow, cli, display, page, results, command, exitcode, output, podmember, nodevolume,
		}, printing()},
		{"plugins/etcdrestore/internal/commands/object", []string{
			english, nodeapi, archive, encryption, enccheck, etcdclient, jsonfield, kubeadm, kubediff, kubelog, kubeobject, snapshot, staticpod, undo, cli,
			display, page, archiveinput, command, exitcode, iostreams, output, progress,
		}, printing()},
		{etcdrest, []string{
			hashed, unpacked, once, archivers, fleet, procedures + "/remedy", procedures + "/ready", procedures + "/save", nodeapi, runstate, archive, drill, encryption, enccheck, journal, kubeadm, kubeobject, membership,
			node, nodeprune, rebuild, noderejoin, noderest, preflight, proof, recovery, staticpod, topology, transport, detached, helperpod, ssh, askpass, encrypted,
			store, sweep, workflow, "plugins/etcdrestore/internal/commands/archive", cli, "plugins/etcdrestore/internal/commands/cluster",
			"plugins/etcdrestore/internal/commands/node", "plugins/etcdrestore/internal/commands/object", page, results, archiveinput, buildinfo, command, exitcode,
			iostreams, output, prompt, secret, snapshotx, archstatus, podspec, podmember, nodevolume, statefulset,
		}, printing()},
		{"cmd/kubectl-etcd_restore", []string{etcdrest}, nil},

		// The tests' own programs and helpers. What a test file imports is not checked.
		{etcdtest, []string{need, linux, "test/support/certtest", "test/support/userenv"}, nil},
		{"test/cmd/all", []string{etcdtest}, nil},
		{"test/support/admissiontest", nil, nil},
		{"test/arch", nil, nil},
		{"test/support/archivetest", []string{schema, snapshot, bucket, archive, "test/support/encryptiontest", "test/support/kit"}, nil},
		{"test/support/azuretest", nil, nil},
		{"test/bench", []string{linux, "test/bench/fixture", etcdtest}, nil},
		{"test/bench/age", []string{etcdtest, "test/bench/age/internal/virtual"}, nil},
		{"test/bench/age/internal/virtual", []string{schema, snapshot, archive, "test/support/s3test"}, nil},
		{"test/bench/slowlink", []string{etcdtest}, nil},
		{"test/bench/timeline", nil, nil},
		{"test/bench/downtime", []string{"test/bench/slowlink", "test/bench/timeline", etcdtest, "test/e2e/lab", "test/e2e/probe"}, nil},
		{"test/bench/fixture", []string{schema}, nil},
		{"test/bench/gen", []string{snapshot, bucket, archive, "test/bench/fixture"}, nil},
		{"test/bench/statefulset", []string{etcdtest, "test/e2e/etcdset", "test/e2e/lab"}, nil},
		{"test/support/buckettest", []string{bucket, "test/support/kit"}, nil},
		{"test/cmd/busy", nil, nil},
		{need, nil, nil},
		{linux, []string{need}, nil},
		{"test/cmd/tally", []string{need}, nil},
		{"test/support/golist", nil, nil},
		{"test/cmd/compiled", []string{"test/support/golist"}, nil},
		{"test/cmd/typecheck", []string{"test/support/golist"}, nil},
		{"test/support/certtest", nil, nil},
		{"test/connection", nil, nil},
		{"test/link", nil, nil},
		{"test/outage", nil, nil},
		{"test/support/linktest", []string{need, "test/support/kit"}, nil},
		{"test/cmd/demo", []string{etcdtest}, nil},
		{"test/support/encryptiontest", nil, nil},
		{"test/e2e", nil, nil},
		{"test/e2e/lab", []string{linux, etcdtest}, nil},
		{"test/e2e/large", []string{need, etcdtest, "test/bench/slowlink", "test/e2e/lab", "test/e2e/probe"}, nil},
		{"test/bench/size", []string{etcdtest, "test/bench/timeline", "test/e2e/large"}, nil},
		{"test/e2e/probe", nil, nil},
		{"test/e2e/etcdset", []string{etcdtest, "test/e2e/lab"}, nil},
		{"test/e2e/stopat", []string{"test/support/syscalls"}, nil},
		{"test/errormessages", nil, nil},
		{"plugins/etcdrestore/internal/procedures/fleet/fleettest", []string{fleet, nodeapi, runstate, apiserver, proof, topology, transport, local, etcdtest, "test/support/nodetest"}, nil},
		{"test/faults", nil, nil},
		{"test/integration", nil, nil},
		{"test/cmd/kubeadm", []string{kubeadm}, nil},
		{"test/support/kit", []string{need}, nil},
		{"test/support/kubetest", []string{need, etcdtest}, nil},
		{"test/support/machinetest", []string{need, linux, etcdtest, "test/support/kubetest"}, nil},
		{"test/undo", nil, nil},
		{"test/bench/laptop", []string{"test/bench/slowlink", "test/support/machinetest", etcdtest, "test/support/kubetest"}, nil},
		{"test/bench/undo", []string{etcdtest, "test/support/kubetest"}, nil},
		{"test/support/kubelettest", []string{cri, control}, nil},
		{"test/lab/age", nil, nil},
		{"test/lab/image", nil, nil},
		{"test/lab/pause", nil, nil},
		{"test/lab/registry", nil, nil},
		{"test/lab/tenant", nil, nil},
		{"test/cmd/manual", []string{snapshotx, etcdrest}, nil},
		{"test/support/nodetest", []string{need, etcdtest, kubeadm, "test/support/kit"}, nil},
		{"test/support/systemdtest", []string{need, linux, "test/support/kit"}, nil},
		{"test/support/topologytest", []string{archstatus, proof, topology}, nil},
		{"test/release", nil, nil},
		{"test/release/notices", nil, nil},
		{"test/released", []string{noderest, noderejoin, rebuild, snapshotx, etcdrest}, nil},
		{"test/support/s3test", nil, nil},
		{"test/salvage", nil, nil},
		{"test/support/settest", []string{podmember, transport, etcdtest}, nil},
		{"test/support/sample", []string{need}, nil},
		{"test/support/userenv", nil, nil},
		{"test/support/hermetic", []string{linux, "test/support/userenv"}, nil},
		{"test/cmd/schemas", []string{revision, snapshotx, etcdrest}, nil},
		{"test/support/schematest", nil, nil},
		{"test/stores", nil, nil},
		{"test/support/syscalls", nil, nil},
		{"test/support/recorded", []string{need, shellword, "test/support/kit"}, nil},
		{"test/support/torn", []string{"test/support/kit"}, nil},
		{"test/support/yamlstyle", nil, nil},
		{"test/servers", []string{etcdtest}, nil},
	}
}

// library returns the bans for packages below pkg/ that etcdctl-snapshot-x links.
func library() []Ban { return append(kubernetesFree(), live()...) }

// live returns the bans for all packages below pkg/.
func live() []Ban {
	const data = "return values and errors; report progress through a small interface that the package declares"
	return []Ban{
		{"flag", "take parameters; flags belong to plugins/"},
		{"github.com/spf13/...", "take parameters; flags and commands belong to plugins/"},
		{"log/...", data},
		{"golang.org/x/term", data},
		{"github.com/olekukonko/...", data},
	}
}

// silent returns the bans for packages that have to pass a silent logger to a server or client.
func silent() []Ban {
	return slices.DeleteFunc(live(), func(b Ban) bool { return b.Import == "log/..." })
}

// ground returns the bans for the lowest level, which include the network: these packages only use files,
// because nothing else may be running on the host.
func ground() []Ban {
	const above = "packages on the lowest level only use files; requests to a running member belong to pkg/etcdclient"
	return append(library(),
		Ban{"net", "use net/url or net/netip; " + above},
		Ban{"net/http/...", above},
		Ban{"google.golang.org/grpc/...", above},
		Ban{"go.etcd.io/etcd/client/v3/...", above},
	)
}

// settings returns the bans for the package that reads etcd's configuration file, and for those that import it. etcd
// itself reads that file with sigs.k8s.io/yaml, and only kubectl-etcd_restore links these packages.
func settings() []Ban {
	return slices.DeleteFunc(ground(), func(b Ban) bool { return b.Import == "sigs.k8s.io/..." })
}

// tree returns the bans for command trees.
func tree() []Ban { return append(kubernetesFree(), printed()) }

// printed returns the ban for loggers, which do not write to the command's streams.
func printed() Ban { return Ban{"log/...", "print through the streams that Run was given"} }

// kubernetesFree returns the bans for all packages that etcdctl-snapshot-x links. k8s.io/utils is
// allowed, because etcd's key index uses it.
func kubernetesFree() []Ban {
	const why = "etcdctl-snapshot-x is for any etcd and links no Kubernetes code"
	return []Ban{
		{"k8s.io/api/...", why},
		{"k8s.io/apimachinery/...", why},
		{"k8s.io/cli-runtime/...", why},
		{"k8s.io/client-go/...", why},
		{"k8s.io/cri-api/...", why},
		{"k8s.io/klog/...", why},
		{"sigs.k8s.io/...", why},
	}
}

// printing returns the bans for packages with commands.
func printing() []Ban {
	return []Ban{{"log", "print through the streams that Run was given"}}
}
