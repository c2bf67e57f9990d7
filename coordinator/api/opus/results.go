package opus

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/opus"
	"consort/shared/uws"
)

var logs = []string{"stdout", "stderr"}

// provenanceFiles are the results with provenance. log is the name of the file that an imported job may have.
var provenanceFiles = []struct{ id, log, contentType string }{
	{"provjson", "provenance.json", "application/json"},
	{"provxml", "provenance.xml", "text/xml"},
	{"provsvg", "provenance.svg", "image/svg+xml"},
}

// file is a file that a job has made. OPUS has no collections, so each of their files is a result.
type file struct {
	*command.File
	job    string
	output *command.Output
	number int // in the output, from 1
}

// filesOf returns the files of an output.
func filesOf(ctx context.Context, service *jobs.Service, j *jobs.Job, o *command.Output) ([]file, error) {
	members := []*command.File{{
		Output: o.Id, Path: o.FileName, Sha256: o.Sha256, Size: o.Size, ContentType: o.ContentType,
		FormerId: o.FormerId, FormerHash: o.FormerHash,
	}}
	if o.Collection {
		listing, err := service.Listing(ctx, j, o)
		if err != nil {
			return nil, err
		}
		members = listing.Files
	}
	files := make([]file, len(members))
	for i, member := range members {
		files[i] = file{member, j.Id, o, i + 1}
	}
	return files, nil
}

// entity returns the ID of the file for /store. findFile is its inverse, for files without an old id.
func (f file) entity() string {
	return cmp.Or(f.FormerId, f.job+"."+f.output.Id+"."+strconv.Itoa(f.number))
}

// downloadName returns the name under which clients save a file.
func downloadName(entity, file string) string { return entity + "_" + path.Base(file) }

// namedFile is a file with its id in the results of its job.
type namedFile struct {
	id string
	file
}

// isOneResult reports whether an output has a pattern without "*", whose last file OPUS offers under the declared name.
func isOneResult(o *definition.Output) bool {
	return o != nil && o.NameFrom == "" && !strings.Contains(o.File, "*")
}

// namedFiles returns all files that a job has made. Those of collections have their names as id, unless another result
// has it: clients save results under their ids.
func namedFiles(ctx context.Context, service *jobs.Service, j *jobs.Job) (all []namedFile, err error) {
	if uws.Phase(j.Phase) == uws.Archived {
		return nil, nil
	}
	taken := map[string]bool{logs[0]: true, logs[1]: true}
	for _, f := range provenanceFiles {
		taken[f.id] = true
	}
	for _, o := range j.Results.GetOutputs() {
		files, err := filesOf(ctx, service, j, o)
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			id := opus.OldResult(j.Definition, o.Id)
			if o.Collection && (f.number < len(files) || !isOneResult(j.Definition.Output(o.Id))) {
				id = path.Base(f.Path)
			}
			if taken[id] {
				id = downloadName(f.entity(), f.Path)
			}
			all, taken[id] = append(all, namedFile{id, f}), true
		}
	}
	return all, nil
}

// results returns the results of the job with an address.
func (d dialect) results(c *fiber.Ctx, j *jobs.Job, url string) (list []uws.Result, err error) {
	add := func(id, href, contentType, name, hash string) {
		list = append(list, uws.Result{
			ID: id, Href: href, MimeType: contentType, Size: -1,
			More: []uws.Extra{{Name: "name", Value: name}, {Name: "hash", Value: hash}},
		})
	}
	files, err := namedFiles(request.Context(c), d.jobs, j)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		entity := f.entity()
		add(f.id, d.storeURL(c, entity), f.ContentType, downloadName(entity, f.Path), cmp.Or(f.FormerHash, f.Sha256))
	}

	for _, l := range j.Logs() {
		if slices.Contains(logs, l.Name) && j.HasLogs() {
			add(l.Name, url+"/"+l.Name, fiber.MIMETextPlain, "", "")
		}
	}
	if uws.Phase(j.Phase).Final() {
		for _, f := range provenanceFiles {
			add(f.id, url+"/"+f.id, f.contentType, "", "")
		}
	}
	return list, nil
}
