package definition

import "consort/shared/sbatch"

// ScriptSlurm is the table [script.site.slurm]. With it, the owner's Slurm runs the script as sbatch would: sbatch judges
// the options, and Slurm keeps the time limit, sets the variables, opens the logs and requeues the job.
//
// The default duration of the definition only shows the limit that the options ask for. If a job has another run limit,
// its owner has changed it, and that limit replaces --time.
// The default equals the maximum if the options set no limit, so that Slurm chooses one.
type ScriptSlurm struct {
	// Header has the script's lines for sbatch, such as "#SBATCH --ntasks=2" or "#PBS -l nodes=2". It lacks the options
	// that Consort obeys itself: --array, --chdir, --wait, and dependencies on Consort's jobs.
	Header []string `toml:"header,omitempty" json:"header,omitempty"`
	// Arguments are the options of the command line, which override the login's SBATCH_* variables and Header.
	Arguments []string `toml:"arguments,omitempty" json:"arguments,omitempty"`
	// Directory is a relative --chdir of a job that runs in a copy.
	Directory string `toml:"directory,omitempty" json:"directory,omitempty"`
}

// Request returns what sbatch gets for a definition with these variables in Run.Environment.
func (s *ScriptSlurm) Request(variables map[string]string) sbatch.Request {
	return sbatch.ParseRequest(s.Header, s.Arguments, func(name string) string { return variables[name] })
}

// InPlace is the table [script.site.in_place]: the job runs in an existing directory of its owner's site. The files of
// the script's folder are put there first, and nothing is collected from there.
type InPlace struct {
	Directory string `toml:"directory" json:"directory"`                       // absolute, or below SiteHome
	SubmitDir string `toml:"submit_dir,omitempty" json:"submit_dir,omitempty"` // where sbatch is called; empty: Directory

	// The agent whose store has the id Store starts each row once for a Number. A greater Round starts a row again,
	// unless it has completed or still runs.
	Store  string `toml:"store" json:"store"`
	Number string `toml:"number" json:"number"`
	Round  int    `toml:"round" json:"round,omitempty"`

	// The files are put into Directory once for each FilesRound. A retry that names no files leaves it as it is.
	FilesRound int      `toml:"files_round,omitempty" json:"files_round,omitempty"`
	Private    []string `toml:"private,omitempty" json:"private,omitempty"` // the files that only their owner may read

	// Shell is the id of a private file at the site, in which the client has left the environment of its shell.
	// The job gets that environment instead of a login's, and fails without the file.
	Shell string `toml:"shell,omitempty" json:"shell,omitempty"`

	Receipt *Receipt `toml:"receipt,omitempty" json:"receipt,omitempty"` // if the client has read the script at the site
}

// Receipt says which text the client got when it asked the site for a script. That text has passed through the server,
// so the agent runs the job only if it recognises its own Proof.
type Receipt struct {
	Question string `toml:"question" json:"question"` // its id
	Path     string `toml:"path" json:"path"`
	SHA256   string `toml:"sha256" json:"sha256"`
	Proof    string `toml:"proof" json:"proof"`
}

// IsForSameText reports whether two receipts differ only in their questions. Both can be nil.
func (r *Receipt) IsForSameText(other *Receipt) bool {
	return r != nil && other != nil && r.Path == other.Path && r.SHA256 == other.SHA256
}

// IsArray reports whether the jobs of a script are the tasks of an array, which leave their files in one directory.
func (d *Definition) IsArray() bool {
	return d.Script != nil && d.Run.Environment["SLURM_ARRAY_JOB_ID"] != ""
}

// IsLeftToSlurm reports whether Slurm alone judges and limits the jobs. Their resources are only an estimate.
func (d *Definition) IsLeftToSlurm() bool { return d.OwnSite().Slurm != nil }

// HasShell reports whether the job gets the environment of the shell that has submitted it.
func (s *ScriptSite) HasShell() bool { return s.InPlace != nil && s.InPlace.Shell != "" }

// IsNextRoundOf reports whether the site starts the failed rows of an earlier version again. Both may be nil.
func (p *InPlace) IsNextRoundOf(earlier *InPlace) bool {
	return p != nil && earlier != nil && p.Number == earlier.Number && p.Round > earlier.Round
}
