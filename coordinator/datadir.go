package coordinator

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"consort/coordinator/replica"
	"consort/coordinator/state"
)

var (
	// ErrIncomplete is returned by Start if a part of the data folder is missing.
	ErrIncomplete = errors.New("data directory is incomplete")
	// ErrForeign is returned by Start if a part of the data folder belongs to another cluster.
	ErrForeign = errors.New("data directory contains a part of another cluster")
)

const (
	statePart      = "state/CURRENT"
	logUncheckable = "without the state, a damaged log looks complete, and jobs would be lost"
	changesLost    = "all changes would be lost"
)

// dataParts are the parts of a data folder, with what happens without them. They are in the order in which the first
// start creates them. So if one exists, those before it must exist too.
var dataParts = []struct{ path, without string }{
	{"pki/ssh_host_ed25519_key", "sites would refuse a new host key"},
	{"pki/cluster.key", "the values of secret parameters would be lost"},
	{"pki/ca.crt", "the cluster's nodes would refuse a new certificate authority"},
	{"pki/ca.key", "the cluster's nodes would refuse a new certificate authority"},
	{"content/sha256", "inputs and results would be lost. If other nodes have them, create it as an empty directory"},
	{statePart, logUncheckable},
	{"pki/node.crt", "other nodes would not know this one"},
	{"pki/node.key", "other nodes would not know this one"},
	{"raft", changesLost},
	{"raft/FORMAT", changesLost},
	{"raft/log/wal-meta.db", changesLost},
}

// checkParts fails if a part of the data folder is missing, before an empty one is created in its place. After an
// interrupted first start, only the last parts are missing, and the start continues.
//
// The state is not built again from the log. If the log is damaged in the middle, it looks as if it ended there, as
// after a power cut. Only the state shows that there were more entries.
func checkParts(dir string) error {
	var missing []int
	last := -1
	for i, p := range dataParts {
		_, err := os.Lstat(filepath.Join(dir, filepath.FromSlash(p.path)))
		switch {
		case err == nil:
			last = i
		case errors.Is(err, fs.ErrNotExist):
			missing = append(missing, i)
		default:
			return fmt.Errorf("check the data directory: %w", err)
		}
	}

	for _, i := range missing {
		part := dataParts[i]
		existed := i < last
		if part.path == statePart && !existed {
			var err error
			if existed, err = hasContent(dir); err != nil {
				return err
			}
		}
		if existed {
			return incomplete(dir, part.path, part.without)
		}
	}
	return nil
}

// hasContent reports whether the content store of a data folder has a file. It has none before the first change of
// the state.
func hasContent(dir string) (bool, error) {
	found := false
	err := filepath.WalkDir(filepath.Join(dir, "content"), func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		found = true
		return fs.SkipAll
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("search the file store: %w", err)
	}
	return found, nil
}

func incomplete(dir, part, without string) error {
	return fmt.Errorf("%w: %s is missing in %s: %s. If this is the only node, restore the whole data directory "+
		"from one backup, or choose an empty directory for a new cluster; if the cluster has other nodes, you can "+
		"replace this node",
		ErrIncomplete, part, dir, without)
}

// checkState fails if the state is that of another cluster, if its log is missing, or if it is empty although the
// content store has files.
func (s *Server) checkState() error {
	known, err := s.stateCluster()
	if err != nil {
		return err
	}
	if known != "" && known != s.identity.Cluster {
		return fmt.Errorf("%w: the state in %s belongs to cluster %s, but the directory belongs to cluster %s; "+
			"restore the directory from one backup", ErrForeign, s.dir("state"), known, s.identity.Cluster)
	}

	index, _ := s.state.Applied()
	if _, err := os.Lstat(s.dir("raft/log")); index > 0 && errors.Is(err, fs.ErrNotExist) {
		return incomplete(s.cfg.Dir, "raft/log", changesLost)
	}
	if index > 0 {
		return nil
	}
	used, err := hasContent(s.cfg.Dir)
	if err == nil && used {
		err = incomplete(s.cfg.Dir, "the content of state", logUncheckable)
	}
	return err
}

// stateCluster returns the id of the cluster in the state. It is "" before the cluster is created.
func (s *Server) stateCluster() (id string, err error) {
	err = s.state.View(func(v *state.View) error {
		id, _ = v.Cluster()
		return nil
	})
	return id, err
}

// checkMembers fails if the log has no nodes, or only strangers. The cluster could never elect a leader.
func (s *Server) checkMembers() error {
	members := s.replica.Members()
	records, err := s.state.Nodes()
	isKnown := func(m replica.Member) bool { return m.ID == s.identity.Node || records.Find(m.ID) != nil }
	switch {
	case err != nil:
		return err
	case s.identity.Joined: // it may have only the first entries yet
	case len(members) == 0:
		return incomplete(s.cfg.Dir, "the content of raft/log", changesLost)
	case !slices.ContainsFunc(members, isKnown):
		return fmt.Errorf("%w: the log in %s belongs to node %s, but the directory belongs to node %s; restore "+
			"the directory from one backup",
			ErrForeign, s.dir("raft"), members[0].ID, s.identity.Node)
	}
	if s.cfg.Cluster.Peer == "" && (len(members) != 1 || members[0].ID != s.identity.Node) {
		return errNoPeer
	}
	return nil
}
