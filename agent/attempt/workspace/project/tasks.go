package project

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"consort/agent/attempt/workspace"
	"consort/agent/inplace"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// This file notices when two tasks of an array deliver different versions of one file into a directory of the site.
// stores.go does that for the chunks of a store.

// tasksFile begins the name of a file with one taskWrites for each completed task that has delivered into its
// directory. The name ends with the id of the account, because colleagues can share the directory.
const tasksFile = definition.ReservedDir + "-tasks-"

// tasksMu keeps a task's delivery and its line of tasksFile together.
var tasksMu sync.Mutex

type taskWrites struct {
	Array string            `json:"array"`
	Task  string            `json:"task"`
	Files map[string]string `json:"files"` // the SHA-256 by path
}

// deliverTask is deliverWithStores, and fails a task that contradicts another one.
func deliverTask(
	ctx context.Context, e *workspace.Ended, to *inplace.Folder, array string, received map[string]string, outputs []*delivery.File,
) (*delivery.Delivery, delivery.Report, error) {
	if array == "" || hasFailed(e) {
		return deliverWithStores(ctx, e, to, array, received, outputs)
	}

	own := taskWrites{array, e.Lease.Row, map[string]string{}}
	units := delivery.UnitsOf(outputs)
	for _, f := range outputs {
		if f.Change != siteapi.PassedOn && !filelist.IsFolder(f.Path) && units.Of(f.Path).Kind != delivery.Store {
			own.Files[f.Path] = delivery.Hash(ctx, f.Source.(string))
		}
	}

	tasksMu.Lock()
	defer tasksMu.Unlock()
	file := filepath.Join(to.Dir, tasksFile+strconv.Itoa(os.Getuid()))
	if p := own.contestedIn(file); p != "" {
		e.Lacks("two tasks have written different versions of %.300q; give each task its own files", p)
	}
	d, report, err := deliverWithStores(ctx, e, to, array, received, outputs)
	if err != nil || len(own.Files) == 0 {
		return d, report, err
	}
	return d, report, own.appendTo(file)
}

// contestedIn returns a path that the last run of another task has written differently, or "".
func (own taskWrites) contestedIn(file string) string {
	paths := slices.Sorted(maps.Keys(own.Files))
	paths = slices.DeleteFunc(paths, func(p string) bool { return delivery.IsGone(filepath.Join(filepath.Dir(file), p)) })
	if len(paths) == 0 { // so most tasks of a large array need not read the file
		return ""
	}

	others := readTasks(file, own.Array)
	delete(others, own.Task)
	for _, files := range others {
		for _, p := range paths {
			if files[p] != "" && files[p] != own.Files[p] {
				return p
			}
		}
	}
	return ""
}

// readTasks returns the files of each task of an array. It passes over a line that a crash has cut.
func readTasks(file, array string) map[string]map[string]string {
	text, _ := os.ReadFile(file) // the first task finds none
	all := map[string]map[string]string{}
	for line := range bytes.Lines(text) {
		var task taskWrites
		if bytes.Contains(line, []byte(array)) && json.Unmarshal(line, &task) == nil && task.Array == array {
			all[task.Task] = task.Files
		}
	}
	return all
}

func (own taskWrites) appendTo(file string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(own), f.Close())
}

func hasFailed(e *workspace.Ended) bool {
	return e.Facts.ExitCode == nil || *e.Facts.ExitCode != 0 || e.EndedByAgent != nil
}
