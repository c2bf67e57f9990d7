package definition

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"consort/shared/ids"
)

// Limits of ScriptSite.Paths, so that the record of a job can have them all.
const MaxSitePaths, MaxSitePath = 50, 400

// SitePathUCD marks a parameter of a script whose values are paths at its site.
const SitePathUCD = "meta.file"

// ScriptSite is the table [script.site]: what a script uses of its owner's personal site. It runs nowhere else.
type ScriptSite struct {
	Name    string   `toml:"name" json:"name"`
	Modules []string `toml:"modules,omitempty" json:"modules,omitempty"`
	Conda   string   `toml:"conda,omitempty" json:"conda,omitempty"` // a name or a path

	// Paths are used in place. They can be patterns, and have {param.NAME}. In them, in Results and in the arguments,
	// SiteHome is the home folder.
	Paths   []string `toml:"paths,omitempty" json:"paths,omitempty"`
	Results string   `toml:"results,omitempty" json:"results,omitempty"` // the folder that gets the outputs

	// These replace or complete the rule of the site's policy.
	Partition string   `toml:"partition,omitempty" json:"partition,omitempty"`
	Account   string   `toml:"account,omitempty" json:"account,omitempty"`
	QOS       string   `toml:"qos,omitempty" json:"qos,omitempty"`
	Options   []string `toml:"options,omitempty" json:"options,omitempty"` // of sbatch
	// AsWritten means that only Options ask Slurm for cores, memory and GPUs. The job's resources are an estimate.
	AsWritten  bool `toml:"as_written,omitempty" json:"as_written,omitempty"`
	ExportNone bool `toml:"export_none,omitempty" json:"export_none,omitempty"` // as --export=NONE of sbatch

	Slurm   *ScriptSlurm `toml:"slurm,omitempty" json:"slurm,omitempty"` // with AsWritten, in place of Options and ExportNone
	InPlace *InPlace     `toml:"in_place,omitempty" json:"in_place,omitempty"`
	// Spooled is the file of the definition with the text of a job script. The command has this name in place of its path.
	Spooled string `toml:"spooled,omitempty" json:"spooled,omitempty"`
}

// PathsWith returns the Paths of a job with some values of parameters.
func (s *ScriptSite) PathsWith(values map[string]string) (paths []string) {
	pairs := []string{"{{", "{"}
	for name, value := range values {
		pairs = append(pairs, "{param."+name+"}", value)
	}
	fill := strings.NewReplacer(pairs...)
	for _, p := range s.Paths {
		paths = append(paths, fill.Replace(p))
	}
	return paths
}

// RowMark is a file in the folder of a row below Results, with the ids of its job and its sweep.
const RowMark = ReservedDir + "-job"

// FolderOf returns the folder for the outputs of a row, whose name is not signed. A single job has the name "".
func (s *ScriptSite) FolderOf(row string) string {
	if row = strings.ReplaceAll(row, "/", "_"); strings.HasPrefix(row, ".") {
		row = "_" + row
	}
	return s.Results + "/" + row
}

// SiteHome returns what an agent replaces by the path of its home folder.
func SiteHome(site string) string { return site + ":~" }

// ScriptBatch is the table [script.batch]: the #SBATCH lines that every site can obey. The files can have %j and such.
type ScriptBatch struct {
	JobName string `toml:"job_name" json:"job_name"`
	Output  string `toml:"output,omitempty" json:"output,omitempty"` // without Error, it gets both streams
	Error   string `toml:"error,omitempty" json:"error,omitempty"`
}

// OwnSite returns Script.Site, or an empty table.
func (d *Definition) OwnSite() *ScriptSite {
	return cmp.Or(cmp.Or(d.Script, new(Script)).Site, new(ScriptSite))
}

// JobScript returns Script.Batch, or nil.
func (d *Definition) JobScript() *ScriptBatch { return cmp.Or(d.Script, new(Script)).Batch }

// ChoosesNodes reports whether the limits of the site's usual partition say nothing about the job.
func (s *ScriptSite) ChoosesNodes() bool { return s.Partition != "" || s.QOS != "" || s.AsWritten }

func (l *lint) checkScriptSite(d *Definition) {
	s, b := d.OwnSite(), cmp.Or(d.JobScript(), new(ScriptBatch))
	if d.Script.Site != nil && (!ids.ValidSite(s.Name) || !ids.IsPersonal(s.Name)) {
		l.add("script.site.name", "must be the name of a personal site")
	}
	if len(s.Paths) > MaxSitePaths {
		l.add("script.site.paths", "a job can name at most %d paths at its site; use a pattern or a directory", MaxSitePaths)
	}
	single := []string{s.Conda, s.Results, s.Partition, s.Account, s.QOS, b.JobName, b.Output, b.Error}
	for _, text := range slices.Concat(s.Modules, s.Paths, s.Options, single) {
		if strings.ContainsFunc(text, unicode.IsControl) {
			l.add("script.site", "%.80q has a control character", text)
		}
	}
}
