package installation

import (
	"context"
	"path"
	"slices"
	"strings"

	"consort/shared/opus"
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

// Fields returns the fields of a job, in the order in which OPUS stored them. Their texts say which files the job got:
// the table used is not changed when a user gives an input of a draft again. If a job that has started has used files in
// a role without a field, these follow as fields without text.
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

	hasField := map[string]bool{}
	for i := range all {
		if all[i].Files, err = in.filesOf(ctx, j, all[i], entities[i], uses); err != nil {
			return nil, err
		}
		hasField[all[i].Name] = true
	}
	for _, u := range uses {
		if !hasField[u.role] && j.Phase != "PENDING" {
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
	takesOneFile := e.ID != ""
	if i := slices.IndexFunc(uses, func(u use) bool { return u.role == f.Name }); e.ID == "" && i >= 0 {
		e = uses[i].entity
	}
	name, isFile := strings.CutPrefix(f.Text, "file://")
	switch {
	case !f.ByReference && e.ID == "":
		return nil, nil
	case isFile:
		file, err := in.fileAt(ctx, j, fileOf(f.Name, e), name)
		return []File{file}, err
	case j.Phase == "PENDING":
	case takesOneFile, e.ID == "" && !slices.ContainsFunc(uses, isUsedIn(f.Text)):
		return nil, nil // the script has got the text
	}
	return in.filesByIDs(ctx, j, f, uses)
}

// fileAt gives a file the path that follows "file://". Its entity stays only if that can be the same file.
func (in *Installation) fileAt(ctx context.Context, j *Job, f File, name string) (_ File, err error) {
	f.Path = "uploads/" + j.ID + "/" + name // up to OPUS 0.5
	if folder, base := path.Split(name); folder != "" {
		f.Path = pathIn(folder, base)
	}
	isOwnCopy := strings.HasPrefix(f.Path, "uploads/"+j.ID+"/")
	if !isOwnCopy && f.Entity.Path != "" && f.Entity.Path != f.Path { // the text was changed later
		f.Entity, err = in.entityAt(ctx, f.Path)
	}
	return f, err
}

func isUsedIn(text string) func(use) bool {
	return func(u use) bool { return slices.Contains(strings.Fields(text), u.entity.ID) }
}

// filesByIDs returns the files of a field whose text is a list of ids, as OPUS 1.0.1 stores an input with several files.
// It is nil for any other text.
func (in *Installation) filesByIDs(ctx context.Context, j *Job, f Field, uses []use) (files []File, err error) {
	for _, id := range opus.SplitList(f.Text) {
		var e Entity
		if i := slices.IndexFunc(uses, isUsedIn(id)); i >= 0 {
			e = uses[i].entity
		} else if e, err = in.Entity(ctx, id); e.ID == "" || err != nil {
			return nil, err
		}
		files = append(files, in.withOwnCopy(j, fileOf(f.Name, e)))
	}
	return files, nil
}

// withOwnCopy gives a file of an earlier job the path of its copy, if the user has uploaded it again as ID_NAME.
func (in *Installation) withOwnCopy(j *Job, f File) File {
	if JobOf(f.Path) == j.ID {
		return f
	}
	folder := "uploads/" + j.ID
	names, _ := in.List(folder) // Spares reports the error
	if i := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, f.Entity.ID+"_") }); i >= 0 {
		f.Path = folder + "/" + names[i]
	}
	return f
}

// Spares returns the files among the uploads of a job that are not among its inputs, such as one that was replaced.
func (in *Installation) Spares(ctx context.Context, j *Job, inputs []File) (spares []File, err error) {
	unlisted, err := in.unlisted("uploads/"+j.ID, inputs)
	if len(unlisted) == 0 || err != nil {
		return nil, err
	}
	uses, err := in.uses(ctx, j)
	for _, f := range unlisted {
		if i := slices.IndexFunc(uses, func(u use) bool { return u.entity.Path == f.Path }); i >= 0 {
			f = fileOf("", uses[i].entity)
		}
		spares = append(spares, f)
	}
	return spares, err
}
