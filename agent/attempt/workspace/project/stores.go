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

// ownersFile has the owner of each store in a folder.
const ownersFile = definition.ReservedDir + "-stores"

// owner says whose files a store has.
type owner struct {
	Array string            `json:"array"` // see arrayWith
	Tasks map[string]string `json:"tasks"` // the row that has last written or removed a file, by path
}

// storesMu keeps a store as it is between a task's decision and its delivery.
var storesMu sync.Mutex

// storeFile is a path that a task has received or left in its copy of a store.
type storeFile struct {
	path, received string         // received is a SHA-256, or ""
	output         *delivery.File // nil if the task has removed the file
}

// deliverWithStores is Deliver for outputs that can have stores. array is the id of the sweep, or "" for other jobs.
func deliverWithStores(
	ctx context.Context, o *workspace.OnDisk, to *inplace.Folder, array string, received map[string]string, outputs []*delivery.File,
) (*delivery.Delivery, delivery.Report, error) {
	stores := findStores(received, outputs)
	if len(stores) == 0 {
		return to.Deliver(ctx, outputs)
	}
	storesMu.Lock()
	defer storesMu.Unlock()

	owners := map[string]owner{}
	text, _ := os.ReadFile(filepath.Join(to.Dir, ownersFile))
	_ = json.Unmarshal(text, &owners) // a store without an owner is replaced as a whole
	if array == "" && len(owners) == 0 {
		return to.Deliver(ctx, outputs)
	}

	to.Removed = map[string]string{}
	omitted := map[*delivery.File]bool{}
	var contested []string
	isMerged := map[string]bool{}
	for dir, files := range stores {
		isUnfit := func(f storeFile) bool { return !f.fits(ctx, to.Dir) }
		isMerged[dir] = array != "" && owners[dir].Array == arrayWith(array, files) && !slices.ContainsFunc(files, isUnfit)
		if isMerged[dir] {
			contested = append(contested, owners[dir].merge(ctx, o.Lease.Row, to, files, omitted)...)
		}
	}
	o.Notes.List("another task has changed these files of a store too", contested, "")
	d, report, err := to.Deliver(ctx, slices.DeleteFunc(outputs, func(f *delivery.File) bool { return omitted[f] }))
	if err != nil {
		return d, report, err
	}

	for dir, files := range stores {
		isPlaced := slices.ContainsFunc(files, func(f storeFile) bool { return report.Placed[f.output] != 0 })
		if !isMerged[dir] && isPlaced { // and not saved next to a protected store
			owners[dir] = newOwner(array, o.Lease.Row, files)
		}
	}
	text, _ = json.Marshal(owners) // strings cannot fail
	return d, report, atomicfile.Write(filepath.Join(to.Dir, ownersFile), text, 0o644)
}

func newOwner(array, row string, files []storeFile) owner {
	o := owner{arrayWith(array, files), map[string]string{}}
	for _, f := range files {
		if !f.isPassedOn() && !f.isMark() {
			o.Tasks[f.path] = row
		}
	}
	return o
}

// merge chooses what a task changes in the store, and returns the files that another task has changed too. A repeated
// task also takes back the changes of its earlier run.
func (o owner) merge(ctx context.Context, row string, to *inplace.Folder, files []storeFile, omitted map[*delivery.File]bool) (contested []string) {
	for p, writer := range o.Tasks {
		if writer == row { // a file that is an output again is replaced instead
			to.Removed[p] = storeFile{path: p}.hashIn(ctx, to.Dir)
			delete(o.Tasks, p)
		}
	}
	for _, f := range files {
		_, isChanged := o.Tasks[f.path]
		_, isTakenBack := to.Removed[f.path]
		switch {
		case f.isMark():
			omitted[f.output] = f.hashIn(ctx, to.Dir) != ""
			continue
		case f.isPassedOn():
			omitted[f.output] = !isTakenBack
			continue
		case isChanged && f.hashIn(ctx, to.Dir) != f.hash(ctx):
			contested = append(contested, strconv.Quote(f.path))
		case f.output == nil && !isChanged && !isTakenBack:
			to.Removed[f.path] = f.received
		}
		if f.output != nil || !isChanged { // a written chunk wins over a removal
			o.Tasks[f.path] = row
		}
	}
	return contested
}

// findStores returns the sorted files of each store among the outputs.
func findStores(received map[string]string, outputs []*delivery.File) map[string][]storeFile {
	byPath := map[string]*delivery.File{}
	for _, f := range outputs {
		byPath[f.Path] = f
	}
	paths := slices.Collect(maps.Keys(byPath))
	units := delivery.FindUnits(paths)
	paths = slices.AppendSeq(paths, maps.Keys(received))
	slices.Sort(paths)

	stores := map[string][]storeFile{}
	for _, p := range slices.Compact(paths) {
		if unit := units.Of(p); unit.Kind == delivery.Store && !filelist.IsFolder(p) {
			stores[unit.Path] = append(stores[unit.Path], storeFile{p, received[p], byPath[p]})
		}
	}
	return stores
}

// arrayWith is equal for the tasks of one array that have received the same store.
func arrayWith(array string, files []storeFile) string {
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
