package move

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/userapi"
)

// Stored counts the inputs and results of OPUS. The count reads its folders, so it also finds files that no job names.
type Stored struct {
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
	// Imported, DeletedHere, Unused and LeftOut divide Files.
	Imported    int `json:"imported"`
	DeletedHere int `json:"deletedHere"` // with their jobs, or replaced in a draft
	Unused      int `json:"unused"`      // no job has them, and OPUS has no link to them
	LeftOut     int `json:"leftOut"`
	// Gone counts the further files that OPUS has recorded for its jobs, but no longer has.
	Gone int `json:"gone"`
}

// stock is what has become of the files of OPUS.
type stock struct {
	imported, declined map[string]bool // by path
	// These are by the former id of their job. Jobs in onlyHere were deleted in OPUS after their import.
	deleted, leftOut, onlyHere map[string]bool
}

func newStock() stock {
	return stock{
		imported: map[string]bool{}, declined: map[string]bool{},
		deleted: map[string]bool{}, leftOut: map[string]bool{}, onlyHere: map[string]bool{},
	}
}

// recordJob counts the outcome for a job, and notes what has become of its files, which have the given paths.
func (m *mover) recordJob(id string, o userapi.ImportOutcome, paths []string) {
	m.record(&m.Jobs, "job", id, o)
	switch o.Outcome {
	case userapi.ImportDeleted:
		m.stock.deleted[id] = true
	case userapi.ImportRefused:
		m.stock.leftOut[id] = true
	default:
		for _, at := range paths {
			m.stock.imported[at] = true
		}
	}
}

func (m *mover) leaveOutJob(id string, reason error) {
	m.leaveOut(&m.Jobs, "job", id, reason)
	m.stock.leftOut[id] = true
}

// takeStock counts what OPUS has stored, and reports what has not arrived.
func (m *mover) takeStock(ctx context.Context) error {
	m.Progress("counting the files of OPUS")
	exists, notImported := map[string]bool{}, map[string]bool{}
	err := m.From.EachStored(ctx, func(at string, size int64, err error) {
		m.Stored.Files++
		m.Stored.Bytes += size
		exists[at] = true
		switch job := installation.JobOf(at); {
		case m.stock.imported[at], m.stock.onlyHere[job]:
			m.Stored.Imported++
		case m.stock.deleted[job], m.stock.declined[at]:
			m.Stored.DeletedHere++
		case m.stock.leftOut[job]: // the job has its own note
			m.Stored.LeftOut++
		case err != nil:
			m.leaveOutFiles([]string{at}, fmt.Sprint("cannot be read: ", err))
		default:
			notImported[at] = true
		}
	})
	if err != nil {
		return err
	}

	gone, err := m.From.DeletedEntities(ctx)
	if err != nil {
		return err
	}
	var loose, linked []string
	err = m.From.EachEntity(ctx, func(e installation.Entity, isLoose bool) {
		folder := path.Dir(e.Path) // it can be a symbolic link
		switch {
		case notImported[e.Path]:
			linked = append(linked, e.Path)
			delete(notImported, e.Path)
		case notImported[folder]:
			linked = append(linked, folder)
			delete(notImported, folder)
		case isLoose && !exists[e.Path]:
			loose = append(loose, e.ID)
		case !exists[e.Path]:
			gone = append(gone, e.ID)
		}
	})
	if err != nil {
		return err
	}

	m.leaveOutFiles(linked, "OPUS has a link to this, but no imported job has it. Replace a symbolic link by its "+
		"file; move away a file whose job is not in the database")
	m.Stored.Unused, m.Stored.Gone = len(notImported), len(gone)
	m.noteFiles(slices.Sorted(maps.Keys(notImported)), "not imported, because it belongs to no job and OPUS has no link to it")
	m.noteFiles(loose, "not imported, because no job has this file, and it is not in results or uploads")
	m.noteFiles(gone, "OPUS no longer has this file, so only its provenance is imported")
	if history, err := m.From.List("jdl/history"); err == nil && len(history) > 0 {
		m.note("file", "jdl/history", "the log of who has submitted and validated codes is not imported")
	}
	return nil
}

func (m *mover) noteFiles(names []string, text string) {
	if len(names) > 0 {
		m.note("file", some(names), "%s", text)
	}
}

func (m *mover) leaveOutFiles(names []string, text string) {
	m.Stored.LeftOut += len(names)
	if len(names) > 0 {
		m.Note(Note{Kind: "file", Name: some(names), Text: text, LeftOut: true})
	}
}
