package inputs

import (
	"context"
	"io/fs"
	"os"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

// placeDirectory links an input to a directory in a data folder. Such a directory can have terabytes, of which the code
// reads a few files. So it is neither copied nor hashed.
func (s *Stager) placeDirectory(ctx context.Context, in *input, dir, folder string) error {
	address := prov.PublicURL(in.URL)
	if in.folderProblem != "" {
		return job.FailInputf(definition.ClassUser, "input %s: %s is a directory, but %s", in.Name, address, in.folderProblem)
	}
	if !s.InSandbox(in.permission.Sandbox) && staging.CanChange(dir) {
		return job.FailInputf(definition.ClassSiteConfig, "input %s: site %s cannot give the directory %s to a job, "+
			"because the job could change it; the site's administrator must use the sandbox, or make the directory "+
			"read-only for the agent's account", in.Name, s.Site, address)
	}
	if most := int64(in.def.MaxSize); most > 0 {
		isLarger, err := isLargerThan(ctx, in, dir, most)
		if err != nil {
			return placeFailure(ctx, in, err)
		}
		if isLarger {
			return job.FailInputf(definition.ClassUser, "input %s: the directory %s has more than the limit of %d bytes",
				in.Name, address, most)
		}
	}

	in.transfer.Protocol, in.transfer.Files, in.transfer.End = siteapi.ProtocolDirectory, 0, time.Now().UTC()
	in.dataFolder = folder
	return placeFailure(ctx, in, jobfile.Link(string(s.Dir), in.path, dir))
}

// directoryProblem returns why an input cannot be a directory of the site, or "".
func directoryProblem(d *definition.Definition, in *definition.Input) string {
	switch {
	case d.Format < 2:
		return "this code accepts only files, because its definition has format 1"
	case in.Writable:
		return "the code changes this input, and a site's directories are read-only"
	}
	return d.FolderProblem(in)
}

// isLargerThan adds up the files in a directory that the job can read, and stops at the limit.
func isLargerThan(ctx context.Context, in *input, dir string, most int64) (bool, error) {
	var bytes int64
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil, e.IsDir() && in.permission.Access.IsClosed(dir+"/"+name):
			return fs.SkipDir
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			bytes += info.Size()
		}
		if bytes > most {
			return fs.SkipAll
		}
		return nil
	})
	return bytes > most, err
}
