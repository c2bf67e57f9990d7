package opus

import (
	"cmp"
	"context"
	"net/url"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

var (
	storePath = lazyregexp.New(`^/store(?:/([^/]+)/[^/]+)?$`)
	jobPath   = lazyregexp.New(`^/(?:rest|uws)/[^/]+/([^/]+)/(results|parameters)/([^/]+)$`)
)

// Reference returns "consort:<job>/…" for the link with a path below Path and a query, or "" if no file can have such a
// link. It fails if there is no such file, or if p may not read it.
func Reference(
	ctx context.Context, service *jobs.Service, p auth.Principal, path string, query url.Values,
) (string, error) {
	path = cleanPath(path)
	if m := storePath.FindStringSubmatch(path); m != nil {
		return storeReference(ctx, service, p, cmp.Or(m[1], query.Get("ID"), query.Get("id")))
	}
	m := jobPath.FindStringSubmatch(path)
	if m == nil {
		return "", nil
	}
	id, err := service.IDOf(ctx, m[1])
	if err != nil {
		return "", err
	}
	j, err := service.Get(ctx, p, "", id)
	if err != nil {
		return "", err
	}

	if m[2] == "parameters" {
		name, number, _ := strings.Cut(newID(j.Definition, m[3]), ".")
		return definition.ResultScheme + id + "/" + definition.InputPrefix + name + "/" + cmp.Or(number, "1"), nil
	}
	files, err := namedFiles(ctx, service, j)
	for _, f := range files {
		if f.id == m[3] {
			return f.reference(), nil
		}
	}
	return "", cmp.Or(err, errNoFile)
}

func storeReference(ctx context.Context, service *jobs.Service, p auth.Principal, entity string) (string, error) {
	if isNewInput(entity) {
		m := newInput.FindStringSubmatch(entity)
		return definition.ResultScheme + m[1] + "/" + definition.InputPrefix + m[2] + "/" + m[3], nil
	}
	if isNewEntity(entity) {
		_, f, err := findFile(ctx, service, p, entity)
		if err != nil {
			return "", err
		}
		return f.reference(), nil
	}
	f, err := service.OpenFormerFile(ctx, p, entity) // the reference would reveal the name of the file
	if err != nil {
		return "", err
	}
	defer f.Close()
	return service.FormerFileReference(ctx, entity)
}

// result returns the id of the file's output, with its path if that is a collection.
func (f file) result() string {
	if f.output.Collection {
		return f.output.Id + "/" + f.Path
	}
	return f.output.Id
}

func (f file) reference() string { return definition.ResultScheme + f.job + "/" + f.result() }
