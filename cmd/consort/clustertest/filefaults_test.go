package clustertest

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

// waitCopies waits until the files of all acknowledged requests are safe. Without that, a fault could be the second one
// for a file. With all, it waits for every wanted copy, which takes a cluster without load.
func (l *load) waitCopies(all bool) {
	l.t.Helper()
	first := l.status(1).Files // may be old
	l.eventually("the files have their copies", func() error {
		f := l.status(1).Files
		if f == nil || first != nil && f.Counted.Equal(first.Counted) || len(f.Examples) > 0 || all && f.Copying > 0 {
			return fmt.Errorf("%+v", f)
		}
		return nil
	})
}

func (l *load) fileDir(node int) string { return filepath.Join(l.dataDir(node), "content", "sha256") }

// loseFiles empties the content store of a node that is off.
func (l *load) loseFiles(node int) {
	must(l.t, os.RemoveAll(l.fileDir(node)))
	must(l.t, os.Mkdir(l.fileDir(node), 0o700))
}

// removeNode removes a node from the cluster.
func (l *load) removeNode(node int, id string) {
	l.eventually("the node is removed", func() error {
		a := l.operate(l.others(node)[0], http.MethodDelete, "/cluster/nodes/"+id, nil, nil)
		if a.status == http.StatusNotFound { // an earlier try has removed it
			return nil
		}
		return a.err
	})
}

// loseDisk destroys a node with its data folder, and replaces it.
func loseDisk(l *load, node int) {
	l.waitCopies(false)
	id := l.id(node)
	l.kill(node)
	must(l.t, os.RemoveAll(l.dataDir(node)))
	l.holdFault()
	l.removeNode(node, id)
	l.join(node)
}

// damageFiles changes the files of a running node, and waits until it has replaced those that it owns. Its users find
// some of the damage, and the pass after a start finds the rest.
func damageFiles(l *load, node int) {
	l.waitCopies(false)
	paths, err := filepath.Glob(filepath.Join(l.fileDir(node), "*", "*"))
	must(l.t, err)
	for _, path := range paths {
		must(l.t, os.WriteFile(path+".new", []byte("damaged"), 0o400))
		must(l.t, os.Rename(path+".new", path))
	}
	l.holdFault()
	l.kill(node)
	l.start(node)
	l.eventually("the node has found all damage", func() error {
		log := l.log(node)
		log = log[strings.LastIndex(log, startMark):]
		for _, path := range paths {
			if data, _ := os.ReadFile(path); hash(data) != filepath.Base(path) && !strings.Contains(log, path) {
				return errors.New("not in " + path)
			}
		}
		return nil
	})
}

// cutPowerAt returns a fault that cuts the power of a node when it reaches a failpoint.
func cutPowerAt(failpoint string) func(*load, int) {
	return func(l *load, node int) {
		l.kill(node)
		l.programs().failpoint = failpoint
		l.start(node)
		l.programs().failpoint = ""
		_ = l.waitEnd(l.release(node))
		if log := l.log(node); !strings.Contains(log[strings.LastIndex(log, startMark):], "killing the process") {
			l.addViolation("node %d ended before the failpoint %s", node, failpoint)
		}
		l.programs().hosts.Run("disk", fmt.Sprint(node), "cut")
		l.holdFault()
		l.start(node)
	}
}

func cutPowerInRepair(l *load, node int) {
	l.waitCopies(false)
	l.kill(node)
	l.loseFiles(node)
	cutPowerAt("files-mid-repair")(l, node)
}

// cutPowerAndLoseFiles shows that both copies of the newest files were synced before their answers.
func cutPowerAndLoseFiles(l *load, node int) {
	l.waitCopies(false)
	l.waitCommit()
	l.cutPower(l.nodes...)
	l.loseFiles(node)
	l.waitFailure(node)
	l.start(l.nodes...)
}
