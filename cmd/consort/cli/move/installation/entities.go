package installation

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path"
	"strings"
)

// Entity is a file that OPUS has given an id. If OPUS has deleted the job that made it, only the id is left.
type Entity struct {
	ID, Hash, ContentType string
	Job                   string // that made it; empty for an upload
	Path                  string
	result                string
}

// File is an input or a result of a job.
type File struct {
	Name        string // of the input or result
	Path        string // where the job had it; empty if that is not known
	ContentType string
	Entity      Entity // can be empty, or that of another file with the same bytes
}

const entityColumns = "e.entity_id, e.hash, e.content_type, e.jobid, e.file_dir, e.file_name, e.result_name"

// entityOf reads entityColumns.
func entityOf(row []string) Entity {
	e := Entity{ID: row[0], Hash: row[1], ContentType: row[2], Job: row[3], result: row[6]}
	if row[5] != "" {
		e.Path = pathIn(row[4], row[5])
	}
	return e
}

// Entity returns the entity with an id. It is empty if there is none.
func (in *Installation) Entity(ctx context.Context, id string) (e Entity, err error) {
	err = in.db.each(ctx, "SELECT "+entityColumns+" FROM entities AS e WHERE entity_id = ?", []any{id},
		func(row []string) error {
			e = entityOf(row)
			return nil
		})
	return e, err
}

// entityAt returns the entity of the result at a path. It is empty if there is none.
func (in *Installation) entityAt(ctx context.Context, name string) (found Entity, err error) {
	err = in.db.each(ctx, "SELECT "+entityColumns+" FROM entities AS e WHERE jobid = ? AND file_name = ?",
		[]any{JobOf(name), path.Base(name)}, func(row []string) error {
			if e := entityOf(row); e.Path == name {
				found = e
			}
			return nil
		})
	return found, err
}

// MakerOf returns the job that has made an entity, or to which it was uploaded. It is empty if that is j, or is deleted.
func (in *Installation) MakerOf(ctx context.Context, j *Job, e Entity) (string, error) {
	maker := cmp.Or(e.Job, JobOf(e.Path))
	if maker == "" || maker == j.ID {
		return "", nil
	}
	exists, err := in.HasJob(ctx, maker)
	if !exists {
		return "", err
	}
	return maker, nil
}

// pathIn returns the path of a file below the installation. OPUS stores absolute folders, maybe of another machine.
func pathIn(folder, name string) string {
	above, last := path.Split(strings.TrimRight(folder, "/"))
	return path.Base(above) + "/" + last + "/" + name
}

// isStored reports whether a path is where OPUS keeps the files of jobs. No row makes another file readable.
func isStored(name string) bool {
	return strings.HasPrefix(name, "results/") || strings.HasPrefix(name, "uploads/")
}

// JobOf returns the id of the job in whose folder a file is.
func JobOf(name string) string {
	_, below, _ := strings.Cut(name, "/")
	id, _, _ := strings.Cut(below, "/")
	return id
}

// Locate returns the path at which a file can be read: its own, or else that of its entity. If there is none, the error
// is the one for its own path.
func (in *Installation) Locate(f File) (string, error) {
	if !isStored(f.Path) {
		return "", fs.ErrNotExist
	}
	err := in.Check(f.Path)
	if !IsMissing(err) || !isStored(f.Entity.Path) {
		return f.Path, err
	}
	if otherErr := in.Check(f.Entity.Path); !IsMissing(otherErr) {
		return f.Entity.Path, otherErr
	}
	return f.Path, err
}

// EachEntity calls use with each entity. It is loose if no job of the database has used or made it.
func (in *Installation) EachEntity(ctx context.Context, use func(e Entity, isLoose bool)) error {
	err := in.db.each(ctx, "SELECT "+entityColumns+`, EXISTS (SELECT 1 FROM jobs WHERE jobid = e.jobid)
		OR EXISTS (SELECT 1 FROM used JOIN jobs USING (jobid) WHERE entity_id = e.entity_id)
		OR EXISTS (SELECT 1 FROM job_parameters JOIN jobs USING (jobid) WHERE entity_id = e.entity_id)
		OR EXISTS (SELECT 1 FROM job_results JOIN jobs USING (jobid) WHERE entity_id = e.entity_id)
		FROM entities AS e ORDER BY e.rowid`, nil, func(row []string) error {
		use(entityOf(row), row[len(row)-1] == "0")
		return nil
	})
	if err != nil {
		return fmt.Errorf("read the entities: %w", err)
	}
	return nil
}

// OtherIDs returns the further ids of a file. OPUS makes them for the files in a code's internal provenance.
func (in *Installation) OtherIDs(f File) []string {
	if f.Path != f.Entity.Path {
		return nil
	}
	return in.looseIDs[f.Path]
}

func (in *Installation) findLooseIDs(ctx context.Context) error {
	in.looseIDs = map[string][]string{}
	return in.EachEntity(ctx, func(e Entity, isLoose bool) {
		if isLoose && isStored(e.Path) {
			in.looseIDs[e.Path] = append(in.looseIDs[e.Path], e.ID)
		}
	})
}

// DeletedEntities returns the ids of the files that jobs have used, and of which OPUS has deleted even the entity.
func (in *Installation) DeletedEntities(ctx context.Context) (ids []string, err error) {
	err = in.db.each(ctx, `SELECT DISTINCT entity_id FROM used JOIN jobs USING (jobid)
		WHERE NOT EXISTS (SELECT 1 FROM entities WHERE entity_id = used.entity_id)`, nil, func(row []string) error {
		ids = append(ids, row[0])
		return nil
	})
	return ids, err
}

// EachStored calls use with all that is below results and uploads and is no folder. It also gets a folder that cannot be
// read, with the error.
func (in *Installation) EachStored(ctx context.Context, use func(name string, size int64, err error)) error {
	visit := func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			return ctx.Err()
		}
		var size int64
		if err == nil {
			var info fs.FileInfo
			if info, err = entry.Info(); err == nil {
				size = info.Size()
			}
		}
		use(name, size, err)
		return nil
	}
	for _, folder := range []string{"results", "uploads"} {
		if err := fs.WalkDir(in.root.FS(), folder, visit); err != nil {
			return err
		}
	}
	return nil
}
