package inputs

import (
	"io"
	"io/fs"
	"slices"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// hasOpenPaths reports whether the job has inputs whose paths the definition does not fix.
func hasOpenPaths(lease *siteapi.Lease, d *definition.Definition) bool {
	return slices.ContainsFunc(lease.Inputs, func(in siteapi.Input) bool {
		def := d.Input(in.Name)
		return def != nil && (in.ListSize > 0 || def.Unpack || def.KeepEnding || def.KeepsNames())
	})
}

// writeInputList stores which paths the working directory has when the inputs are placed, and returns the size of
// that list. Afterwards, the code's files could not be distinguished from them.
func (s *Stager) writeInputList(d *definition.Definition, dir string) (size int64, err error) {
	if !hasOpenPaths(&s.Lease, d) {
		return 0, nil
	}
	work, err := s.Dir.OpenFolder(dir)
	if err != nil {
		return 0, err
	}
	defer work.Close()

	var list []byte
	err = fs.WalkDir(jobfile.FS(work), ".", func(p string, _ fs.DirEntry, err error) error {
		list = append(append(list, p...), 0)
		return err
	})
	if err != nil {
		return 0, err
	}
	return int64(len(list)), s.Dir.WriteBeforeStart(s.Dir.OwnFile(jobdir.InputListFile), list)
}

// Paths returns the paths of the inputs, or nil if they are not known.
func Paths(j *job.Job, d *definition.Definition, listSize int64) map[string]bool {
	paths := map[string]bool{}
	if !hasOpenPaths(&j.Lease, d) {
		for _, in := range j.Lease.Inputs {
			if def := d.Input(in.Name); def != nil {
				paths[def.File] = true
			}
		}
		return paths
	}

	list := make([]byte, listSize)
	f, _, err := j.Dir.Open(j.Dir.OwnFile(jobdir.InputListFile))
	if err != nil { // an older agent has prepared the job
		return nil
	}
	defer f.Close()
	if _, err := io.ReadFull(f, list); err != nil || len(list) == 0 {
		return nil
	}
	for p := range strings.SplitSeq(string(list), "\x00") {
		paths[p] = true
	}
	return paths
}
