package project

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"consort/agent/attempt/workspace"
	"consort/agent/inplace"
	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// This file lets the tasks of an array fill one Zarr store at the site. The first task delivers the whole store, so that
// no chunk of an earlier run stays. The others deliver their changes without the metadata, and thus as single files.
// A task that has failed changes nothing, so its repetition has nothing to take back.

// ownersFile says for each store in a folder which array has delivered it, and which version its tasks have received.
const ownersFile = definition.ReservedDir + "-stores"

// storesMu keeps a store as it is between a task's decision and its delivery.
var storesMu sync.Mutex

// storeFile is a path that a task has received or left in its copy of a store.
type storeFile struct {
	path, received string         // received is a SHA-256, or ""
	output         *delivery.File // nil if the task has removed the file
}

// deliverWithStores is Deliver for outputs that can have stores. array identifies the run of an array, or is "".
func deliverWithStores(
	ctx context.Context, o *workspace.Ended, to *inplace.Folder, array string, received map[string]string, outputs []*delivery.File,
) (*delivery.Delivery, delivery.Report, error) {
	stores := findStores(received, outputs)
	switch {
	case len(stores) == 0 && (array == "" || hasFailed(o) || delivery.IsGone(filepath.Join(to.Dir, ownersFile))):
		return to.Deliver(ctx, outputs)
	case array != "" && hasFailed(o):
		return deliverAside(ctx, o, to, outputs)
	}
	storesMu.Lock()
	defer storesMu.Unlock()

	owners := map[string]string{}
	task, ownJob := "/"+o.Lease.Row, array+" "+to.Job // the file also has the last job of each task
	text, _ := os.ReadFile(filepath.Join(to.Dir, ownersFile))
	_ = json.Unmarshal(text, &owners) // a store without an owner is replaced as a whole

	to.Removed = map[string]string{}
	omitted := map[*delivery.File]bool{}
	var contested, unfit []string
	for dir, files := range stores {
		isUnfit := func(f storeFile) bool { return !f.fits(ctx, to.Dir) }
		if array == "" || owners[dir] != ownerOf(array, files) || slices.ContainsFunc(files, isUnfit) {
			if strings.HasPrefix(owners[dir], array+" ") {
				unfit = append(unfit, strconv.Quote(dir))
			}
			continue
		}
		for _, f := range files {
			if !f.isPassedOn() && f.isContested(ctx, to.Dir) {
				contested = append(contested, strconv.Quote(f.path))
			}
			if f.output == nil {
				to.Removed[f.path] = f.received
			}
			omitted[f.output] = f.isPassedOn() || f.isMark() && f.hashIn(ctx, to.Dir) != ""
		}
	}
	hasCompleted := strings.HasPrefix(owners[task], array+" ")
	var conflict string
	switch {
	case unfit != nil:
		conflict = fmt.Sprintf("the store %.300s has other metadata or another version than this task; run all tasks "+
			"with --again", unfit[0])
	case contested != nil && !hasCompleted:
		conflict = fmt.Sprintf("two tasks have written different versions of %.300s; give each task its own chunks", contested[0])
	}
	if conflict != "" {
		o.Lacks("%s", conflict)
		to.Removed = nil
		return deliverAside(ctx, o, to, outputs)
	}

	if hasCompleted && owners[task] != ownJob {
		o.Notes.Add("this task has completed before, and the chunks that it has not written again are still in the " +
			"store; to begin a new store, run all tasks with --again")
	}
	o.Notes.List("another task, or an earlier run of this one, has changed these files of a store too", contested, "")
	d, report, err := to.Deliver(ctx, slices.DeleteFunc(outputs, func(f *delivery.File) bool { return omitted[f] }))

	earlier := maps.Clone(owners)
	for dir, files := range stores {
		isPlaced := slices.ContainsFunc(files, func(f storeFile) bool { return report.Placed[f.output] != 0 })
		if array == "" {
			delete(owners, dir)
		} else if isPlaced { // and not saved next to a protected store
			owners[dir] = ownerOf(array, files)
			owners[task] = ownJob
		}
	}
	if err != nil || maps.Equal(owners, earlier) {
		return d, report, err
	}
	text, _ = json.Marshal(owners) // strings cannot fail
	return d, report, atomicfile.Write(filepath.Join(to.Dir, ownersFile), text, 0o644)
}

// deliverAside puts what a task has written in stores among the backups. The stores may be private.
func deliverAside(ctx context.Context, o *workspace.Ended, to *inplace.Folder, outputs []*delivery.File) (*delivery.Delivery, delivery.Report, error) {
	aside := path.Join(delivery.ReplacedDir, to.Job+"-own")
	_ = os.Mkdir(filepath.Join(to.Dir, delivery.ReplacedDir), 0o777)
	_ = os.Mkdir(filepath.Join(to.Dir, aside), 0o700) // or the delivery fails too
	delivery.IgnoreBackups(to.Dir)
	o.Notes.Add("the task has failed, so its changes to Zarr stores were saved in %s", filepath.Join(to.Dir, aside))

	units := delivery.UnitsOf(outputs)
	outputs = slices.DeleteFunc(outputs, func(f *delivery.File) bool {
		return units.Of(f.Path).Kind == delivery.Store && f.Change != siteapi.Written
	})
	for _, f := range outputs {
		if units.Of(f.Path).Kind == delivery.Store {
			f.Path = path.Join(aside, f.Path)
		}
	}
	return to.Deliver(ctx, outputs)
}

// findStores returns the sorted files of each store among the outputs.
func findStores(received map[string]string, outputs []*delivery.File) map[string][]storeFile {
	byPath := map[string]*delivery.File{}
	for _, f := range outputs {
		byPath[f.Path] = f
	}
	units := delivery.UnitsOf(outputs)
	paths := slices.AppendSeq(slices.Collect(maps.Keys(byPath)), maps.Keys(received))
	slices.Sort(paths)

	stores := map[string][]storeFile{}
	for _, p := range slices.Compact(paths) {
		if unit := units.Of(p); unit.Kind == delivery.Store && !filelist.IsFolder(p) {
			stores[unit.Path] = append(stores[unit.Path], storeFile{p, received[p], byPath[p]})
		}
	}
	return stores
}

// ownerOf is equal for the tasks of one array that have received the same store.
func ownerOf(array string, files []storeFile) string {
	var list []byte
	for _, f := range files {
		if f.received != "" {
			list = fmt.Appendln(list, f.received, f.path)
		}
	}
	return array + " " + filelist.Hash(list)
}

// fits reports whether the file allows the task's changes to be applied to the store in a folder.
func (f storeFile) fits(ctx context.Context, folder string) bool {
	if f.isPassedOn() && f.received == "" { // the store is from another job, so what the task has removed is unknown
		return false
	}
	if !f.isMark() {
		return true
	}
	there := f.hashIn(ctx, folder)
	isNewArray := there == "" && f.received == ""
	return isNewArray || there == f.hash(ctx)
}

func (f storeFile) isContested(ctx context.Context, folder string) bool {
	there := f.hashIn(ctx, folder)
	return there != f.received && there != f.hash(ctx)
}

func (f storeFile) isMark() bool { return delivery.IsStoreMark(path.Base(f.path)) }

func (f storeFile) isPassedOn() bool { return f.output != nil && f.output.Change == siteapi.PassedOn }

func (f storeFile) hashIn(ctx context.Context, folder string) string {
	return delivery.Hash(ctx, filepath.Join(folder, f.path))
}

// hash returns "" for a removed file.
func (f storeFile) hash(ctx context.Context) string {
	if f.output == nil {
		return ""
	}
	return delivery.Hash(ctx, f.output.Source.(string))
}
