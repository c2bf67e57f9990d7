package job

import (
	"cmp"
	"slices"

	"consort/shared/siteapi"
)

// Output is a line of the manifest. Before the upload, it has no hash.
type Output struct {
	siteapi.ManifestFile
	Local []byte `json:"local,omitempty"` // in the working directory, if it differs from Path; may be no UTF-8

	Home *siteapi.HomeArchive `json:"home,omitempty"` // only for IsHomeArchive
}

// LocalPath returns the path in the working directory.
func (f *Output) LocalPath() string { return cmp.Or(string(f.Local), f.Path) }

// IsHomeArchive reports whether the file has what a script has saved in its temporary home directory.
func (f Output) IsHomeArchive() bool { return f.Output == "" && f.Path == siteapi.HomePath }

// CutHomeArchive takes the archive out of the sealed outputs.
func CutHomeArchive(sealed []Output) ([]Output, *siteapi.HomeArchive) {
	i := slices.IndexFunc(sealed, Output.IsHomeArchive)
	if i < 0 || sealed[i].Home == nil {
		return sealed, nil
	}
	f := sealed[i]
	home := &siteapi.HomeArchive{SHA256: f.SHA256, Size: f.Size, Proof: f.Proof, Files: f.Home.Files, Paths: f.Home.Paths}
	return slices.Delete(slices.Clone(sealed), i, i+1), home
}

// Outputs are files that are to be sent.
type Outputs struct {
	Dir   string // the working directory
	Files []Output
	// MayChange means that another batch job works in Dir. Otherwise a file that changes fails the job.
	MayChange bool
}
