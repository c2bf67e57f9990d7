package coordinator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"consort/coordinator/cluster"
	"consort/coordinator/content"
	"consort/coordinator/peer"
	"consort/coordinator/pki"
	"consort/coordinator/replica"
	"consort/coordinator/state"
	"consort/shared/atomicfile"
	"consort/shared/backupfile"
	"consort/shared/backupstore"
)

// Values of Identity.Unfinished. With one of them, no node starts in the folder, and the command can be repeated.
const (
	restoring     = "restore"
	applyingLog   = "recover"
	leavingOthers = "recover, log applied"
)

// checkFinished fails if Restore or Recover has begun to change a data folder, and did not finish.
func checkFinished(dir string, id replica.Identity) error {
	switch id.Unfinished {
	case "":
		return nil
	case restoring:
		return fmt.Errorf(`"consort cluster restore" has not finished in %s; run it again`, dir)
	}
	return fmt.Errorf(`"consort cluster recover" has not finished in %s; run it again`, dir)
}

// Rebuild describes the data folder that Restore or Recover makes the only node of its cluster.
type Rebuild struct {
	Dir string
	// NewKeys also replaces the SSH host key and the cluster's secret, for example because a node was stolen.
	NewKeys bool
	Logger  *slog.Logger
}

// Restore makes the data folder of a cluster of one from a backup. It must be empty, or be left by a Restore that
// failed.
func Restore(ctx context.Context, backup *backupstore.Backup, r Rebuild) (s backupfile.Summary, err error) {
	dir, f := r.Dir, &stoppedFolder{dir: r.Dir, newKeys: r.NewKeys, log: r.Logger}
	switch f.identity, err = replica.ReadIdentity(dir); {
	case errors.Is(err, fs.ErrNotExist):
		f.identity = replica.Identity{Cluster: backup.Header.Cluster, Node: pki.NewID(), Unfinished: restoring}
	case err != nil || f.identity.Unfinished != restoring:
		return s, fmt.Errorf("%s contains a node's data, or cannot be read; restore into an empty directory", dir)
	}

	err = f.change(ctx,
		f.removeParts,
		func() error { return pki.Keys(backup.Header.Keys).SaveLasting(f.path("pki")) },
		f.openState,
		func() error { return f.state.Restore(backup.State()) },
		func() (err error) { s, err = f.restoreFiles(ctx, backup); return err },
		func() error { return f.becomeOnlyNode(ctx, backup.Header.Cluster) },
	)
	return s, err
}

// Recover makes a stopped node a cluster of one, after most voters were lost for ever. It keeps all that the node has
// received. It refuses while another node answers.
func Recover(ctx context.Context, r Rebuild, dial peer.Dialer) (err error) {
	dir, f := r.Dir, &stoppedFolder{dir: r.Dir, newKeys: r.NewKeys, log: r.Logger}
	switch f.identity, err = replica.ReadIdentity(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s is not a coordinator's data directory", dir)
	case err != nil:
		return err
	case f.identity.Unfinished == restoring:
		return checkFinished(dir, f.identity)
	}

	finish := func() error { return f.becomeOnlyNode(ctx, f.identity.Cluster) }
	if f.identity.Unfinished == leavingOthers {
		return f.change(ctx, f.openState, finish)
	}
	return f.change(ctx,
		f.checkComplete,
		f.openState,
		func() error { return f.checkOthersAreOff(ctx, dial) },
		f.applyLog,
		func() error { return f.mark(leavingOthers) },
		finish,
	)
}

// stoppedFolder is a data folder in which no node runs.
type stoppedFolder struct {
	dir      string
	newKeys  bool
	log      *slog.Logger
	identity replica.Identity
	lock     *replica.DirLock
	state    *state.Store // nil before openState
}

func (f *stoppedFolder) path(name string) string { return filepath.Join(f.dir, name) }

// change runs steps while it has the lock of the folder.
func (f *stoppedFolder) change(ctx context.Context, steps ...func() error) (err error) {
	if info, err := os.Stat(f.dir); err == nil && int(info.Sys().(*syscall.Stat_t).Uid) != os.Getuid() {
		return fmt.Errorf("%s belongs to another user, who could not read the new files; run this as that user", f.dir)
	}
	if err := checkSpace(f.dir); err != nil {
		return err
	}
	if f.lock, err = replica.LockDir(f.dir, f.identity); err != nil {
		return err
	}
	err = runSteps(ctx, steps...)
	if f.state != nil {
		err = errors.Join(err, f.state.Close())
	}
	return errors.Join(err, f.lock.Release())
}

func runSteps(ctx context.Context, steps ...func() error) error {
	for _, step := range steps {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (f *stoppedFolder) mark(unfinished string) error {
	f.identity.Unfinished = unfinished
	return f.lock.SetIdentity(f.identity)
}

// removeParts removes what an earlier Restore has left, perhaps from another backup.
func (f *stoppedFolder) removeParts() error {
	return errors.Join(os.RemoveAll(f.path("pki")), os.RemoveAll(f.path("state")), os.RemoveAll(f.path("content")))
}

func (f *stoppedFolder) openState() (err error) {
	if f.state, err = state.Open(state.Config{Dir: f.path("state"), Logger: f.log}); err != nil {
		return err
	}
	return f.state.WaitChecked(context.Background()) // Close would wait for it, too
}

func (f *stoppedFolder) restoreFiles(ctx context.Context, backup *backupstore.Backup) (backupfile.Summary, error) {
	files, err := content.Open(content.Config{Dir: f.path("content"), Logger: f.log})
	if err != nil {
		return backupfile.Summary{}, err
	}
	return backup.Files(func(_ string, size int64, r io.Reader) error {
		ctx, release, err := files.WithRoom(ctx, content.Result, size)
		if err != nil {
			return err
		}
		defer release()
		_, err = files.Put(ctx, r, size) // the backup checks whether these are the right bytes
		return err
	})
}

func (f *stoppedFolder) checkComplete() error {
	if _, err := os.Lstat(f.path(removedFile)); err == nil {
		return errors.New("this node was removed from the cluster, and is missing all later changes; recover " +
			"another node")
	}
	if _, err := os.Lstat(f.path("raft/log")); err != nil {
		return incomplete(f.dir, "raft/log", changesLost)
	}
	return checkParts(f.dir)
}

// checkOthersAreOff prevents two clusters with the same jobs, as far as this node can see the others.
func (f *stoppedFolder) checkOthersAreOff(ctx context.Context, dial peer.Dialer) error {
	records, err := f.state.Nodes()
	if err != nil {
		return err
	}
	if records.Find(f.identity.Node) == nil && f.identity.Joined && f.identity.Unfinished == "" {
		return errors.New("this node has not caught up with the cluster, or was removed; recover another node")
	}
	for _, n := range records.Nodes {
		if n.Peer != "" && cluster.IsCoordinator(ctx, dial, n.Peer) {
			return fmt.Errorf("a node is still running at %s; if most nodes are permanently lost, first stop all "+
				"remaining nodes", n.Peer)
		}
	}
	return nil
}

func (f *stoppedFolder) applyLog() error {
	return replica.ApplyWholeLog(f.replicaConfig(f.identity), func() error { return f.mark(applyingLog) })
}

func (f *stoppedFolder) replicaConfig(id replica.Identity) replica.Config {
	id.Unfinished = ""
	return replica.Config{Dir: f.path("raft"), Identity: id, Machine: machine{f.state}, Logger: f.log}
}

func (f *stoppedFolder) replaceKeys() error {
	if !f.newKeys {
		return nil
	}
	return pki.ReplaceKeys(f.path("pki"))
}

// becomeOnlyNode gives the folder a new node id, certificate authority and log. So no earlier node can mix its log with
// the new one. Sites and users keep their keys and tokens.
func (f *stoppedFolder) becomeOnlyNode(ctx context.Context, clusterID string) error {
	id := replica.Identity{Cluster: clusterID, Node: pki.NewID()}
	return runSteps(ctx,
		f.state.MarkRestored,
		f.replaceKeys,
		func() error { return pki.ReplaceAuthority(f.path("pki"), id.Cluster, id.Node) },
		func() error { return replica.BeginNewLog(f.replicaConfig(id)) },
		func() error { return atomicfile.SyncDir(f.dir) },
		func() error { return f.lock.SetIdentity(id) },
	)
}
