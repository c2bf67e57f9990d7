package definition

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/shared/filelist"
)

// Warnings lists requirements of a definition that only some sites can meet. Its jobs wait for one of these sites.
func (d *Definition) Warnings() []string {
	var all []string
	warn := func(needed bool, format string, args ...any) {
		if needed {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	r, _ := d.Resources(nil)
	warn(r.GPUs > 0, "resources.gpus: jobs wait for a site with enough GPUs (%d)", r.Tasks*r.GPUs)
	warn(r.Nodes > 1, "resources.nodes: jobs wait for a site that can run a job on %d nodes", r.Nodes)
	warn(d.Run.Launcher != "", "run.launcher: jobs wait for a site that can start MPI jobs")
	warn(d.NeedsContainer(), "software.image: jobs wait for a site that can run containers")
	return all
}

// folderEndings are those of data that are folders: Measurement Sets, Zarr stores and images of CASA.
var folderEndings = []string{".ms", ".zarr", ".image"}

// formatWarnings lists what a newer format would change for the code.
func (d *Definition) formatWarnings() []string {
	if d.Format >= 2 {
		return nil
	}
	var all []string
	if d.Limits.NoNetwork {
		all = append(all, "format: resources.network = false has no effect; with format = 2, it blocks network access")
	}
	for _, p := range d.Parameters {
		if _, isKnown := xtypes[p.XType]; isKnown {
			all = append(all, fmt.Sprintf("format: a value of parameter %s that is not a valid %s only causes a "+
				"warning; with format = 2, such a value is refused",
				p.Name, p.XType))
		}
	}
	for _, in := range d.Inputs {
		if in.Multiplicity.Many() {
			all = append(all, fmt.Sprintf("format: the file names of input %s get a number as a prefix, as in "+
				"000-a.fits; with format = 2, the files keep their names", in.Name))
		}
	}
	for _, o := range d.Outputs {
		if slices.Contains(folderEndings, strings.ToLower(path.Ext(o.File))) {
			all = append(all, fmt.Sprintf("format: if output %s is a folder, it is delivered only with format = 2", o.Name))
		}
	}
	return all
}

// leftOutWarnings names what folders and patterns in "files" have left out, unless another entry has chosen it.
func leftOutWarnings(d *Definition, files []leftOutFile) []string {
	files = slices.DeleteFunc(files, func(f leftOutFile) bool { return slices.Contains(d.Files, f.path) })
	if len(files) == 0 {
		return nil
	}
	return []string{"files: left out: " + listLeftOut(files)}
}

// desktopFileWarnings names files such as Thumbs.db. To leave them out would change the digests of published codes.
func desktopFileWarnings(d *Definition) (warnings []string) {
	for _, name := range d.Files {
		if filelist.IsDesktopFile(path.Base(name)) {
			warnings = append(warnings, fmt.Sprintf("files: %q was created by Finder or Explorer, and would be "+
				"published with the code; delete it", name))
		}
	}
	return warnings
}

// NeedsContainer reports whether the code runs in a container image.
func (d *Definition) NeedsContainer() bool {
	return slices.ContainsFunc(d.Software, func(s Software) bool { return s.Image != "" })
}
