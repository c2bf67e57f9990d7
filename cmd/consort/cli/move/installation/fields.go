package installation

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"
)

// Field is a value that was sent with a job, or a default.
type Field struct {
	Name, Text string
	// ByReference is set if OPUS took the text for the address or the id of a file.
	ByReference bool
	// Files is set if the text stands for files, in their order.
	Files []File
}

// use is a row of the table used, which has the links of provenance.
type use struct {
	role   string
	entity Entity
}

// Fields returns the fields of a job, in the order in which OPUS stored them. If the provenance of a job that has started
// names further files, these follow as fields without text.
func (in *Installation) Fields(ctx context.Context, j *Job) (all []Field, err error) {
	uses, err := in.uses(ctx, j)
	if err != nil {
		return nil, err
	}
	var entities []Entity // that the rows name
	err = in.db.each(ctx, "SELECT p.name, p.value, p.byref, nullif(p.entity_id, '0'), "+entityColumns+`
		FROM job_parameters AS p LEFT JOIN entities AS e USING (entity_id) WHERE p.jobid = ? ORDER BY p.rowid`,
		[]any{j.ID}, func(row []string) error {
			byReference, _ := parseTruth(row[2])
			all = append(all, Field{Name: row[0], Text: row[1], ByReference: byReference})
			e := entityOf(row[4:])
			e.ID = row[3]
			entities = append(entities, e)
			return nil
		})
	if err != nil {
		return nil, err
	}

	isNamed := map[string]bool{}
	for i := range all {
		if all[i].Files, err = in.filesOf(ctx, j, all[i], entities[i], uses); err != nil {
			return nil, err
		}
		for _, f := range all[i].Files {
			isNamed[f.Entity.ID] = true
		}
	}
	for _, u := range uses {
		if !isNamed[u.entity.ID] && j.Phase != "PENDING" {
			all = append(all, Field{Name: u.role, Files: []File{fileOf(u.role, u.entity)}})
		}
	}
	return all, nil
}

func (in *Installation) uses(ctx context.Context, j *Job) (all []use, err error) {
	err = in.db.each(ctx, "SELECT u.role, u.entity_id, "+entityColumns+` FROM used AS u
		LEFT JOIN entities AS e USING (entity_id) WHERE u.jobid = ? ORDER BY u.rowid`, []any{j.ID},
		func(row []string) error {
			e := entityOf(row[2:])
			e.ID = row[1]
			all = append(all, use{row[0], e})
			return nil
		})
	return all, err
}

func fileOf(name string, e Entity) File {
	return File{Name: name, Path: e.Path, ContentType: e.ContentType, Entity: e}
}

// filesOf returns the files for which the text of a field stands. e is the entity that its row names.
func (in *Installation) filesOf(ctx context.Context, j *Job, f Field, e Entity, uses []use) ([]File, error) {
	if i := slices.IndexFunc(uses, func(u use) bool { return u.role == f.Name }); e.ID == "" && i >= 0 {
		e = uses[i].entity
	}
	if !f.ByReference && e.ID == "" {
		return nil, nil
	}

	file := fileOf(f.Name, e)
	if name, isFile := strings.CutPrefix(f.Text, "file://"); isFile {
		file.Path = "uploads/" + j.ID + "/" + name // up to OPUS 0.5
		if folder, base := path.Split(name); folder != "" {
			file.Path = pathIn(folder, base)
		}
		if !isStored(file.Path) {
			file.Path = cmp.Or(e.Path, file.Path)
		}
		return []File{file}, nil
	}

	listed, err := in.filesByIDs(ctx, j, f, uses)
	if listed != nil || err != nil {
		return listed, err
	}
	// A draft runs with its text. That can have been changed since the entity was stored.
	if isStored(e.Path) && j.Phase != "PENDING" {
		return []File{file}, nil
	}
	return nil, nil
}

// filesByIDs returns the files of a field whose text is a list of ids, as OPUS 1.0.1 stores an input with several files.
// It is nil for any other text.
func (in *Installation) filesByIDs(ctx context.Context, j *Job, f Field, uses []use) (files []File, err error) {
	for id := range strings.FieldsSeq(f.Text) {
		var e Entity
		if i := slices.IndexFunc(uses, func(u use) bool { return u.entity.ID == id }); i >= 0 {
			e = uses[i].entity
		} else if j.Phase == "PENDING" { // a change of the list leaves the table used as it is
			err = in.db.each(ctx, "SELECT "+entityColumns+" FROM entities AS e WHERE entity_id = ?", []any{id},
				func(row []string) error {
					e = entityOf(row)
					return nil
				})
		}
		if e.ID == "" || err != nil {
			return nil, err
		}
		files = append(files, fileOf(f.Name, e))
	}
	return files, nil
}
