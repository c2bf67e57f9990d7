// Package sharing finds the signs that a code takes its batch job for its own, such as a scratch folder that is named
// after the batch job's id. Such a code gives wrong results in a shared batch job. The package only searches bytes;
// package attempt chooses them, and package batch does the packing.
//
// A false sign costs only a batch job, so the search is generous.
package sharing

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"io"
	"strings"

	"consort/shared/lazyregexp"
)

// variables are parts of the names of variables whose value all attempts in a batch job share, and that cannot be
// changed for each attempt. They are searched without word boundaries, because compilers join strings. The wrapper and
// the lanes of package batch give each attempt its own value of the other variables.
var variables = []string{
	// The id.
	"JOB_ID", "SLURM_JOBID", "PBS_JOBID", "OAR_JOBID", "LSB_JOBID", "SLUID", "SGE_TASK_ID", "PBS_JOBCOOKIE",
	"_CONDOR_JOB_AD", "_CONDOR_MACHINE_AD", "_CONDOR_SLOT",
	// Folders that the batch system or a site's prolog makes.
	"_CONDOR_SCRATCH_DIR", "SLURM_TMP", "SLURM_SCRATCH", "SLURM_LOCAL_SCRATCH", "SLURM_JOB_TMP", "SLURM_JOB_SCRATCH",
	"PBS_JOBDIR", "PBS_JOBFS",
	// Lists of all cores.
	"PBS_NODEFILE", "OAR_NODEFILE", "OAR_NODE_FILE", "OAR_FILE_NODES", "PE_HOSTFILE",
	// What a lane removes or replaces, to steer the steps of srun.
	"SLURM_GPUS_PER_", "SLURM_TRES_PER_TASK", "SLURM_MEM_PER_CPU", "SLURM_MEM_PER_GPU", "SLURM_TASK_PROLOG",
}

// habits are safe only for a code that has a node, or a /tmp, for itself. They are searched only in text, because the
// libraries in compiled programs have such words too. A pattern must match in a line that has its word.
var habits = []struct {
	word    string
	pattern *lazyregexp.Regexp
}{
	{"/tmp", fixedPath(`(/var)?/tmp`)},
	{"/dev/shm", fixedPath(`/dev/shm`)},
	{"pkill", lazyregexp.New(`\bpkill\b`)},
	{"killall", lazyregexp.New(`\bkillall\b`)},
	// With these options, Slurm chooses the cores or GPUs of the step, or the lane cannot.
	{"srun", lazyregexp.New(`\bsrun\b.*\s(--(exact|exclusive|gres|gpu|tres|\w+-per-gpu|task-prolog)|-G)`)},
}

// fixedPath matches a name in a folder, a deeper folder that the code makes, and a change into the folder itself. It
// leaves out a name that has a variable, or ends like a template of mktemp.
func fixedPath(folder string) *lazyregexp.Regexp {
	const start, name, end = `(^|[^\w/.})~])`, `/[\w.-]*[^X\W]`, `/?($|[\s;&|)<>,]|["']($|[^$]))`
	return lazyregexp.New(start + folder + name + end +
		`|(mkdir|makedirs).*` + start + folder + `/[\w./-]+` + name + end +
		`|\b(cd|pushd|chdir|setwd)[\s("']+` + folder + end)
}

// IsFolder reports whether a sign is a folder that all jobs on a node can share, also in different batch jobs.
func IsFolder(sign string) bool { return strings.HasPrefix(sign, "/") }

const (
	maxUnpacked = 64 << 20 // bytes that are searched in the archives of one file
	maxDepth    = 3        // of archives in archives
	tooLarge    = "an archive that is too large to search"
)

// Sign returns a word in data that shows a need for a batch job of its own, or "" if there is none.
func Sign(data []byte) string {
	for _, name := range variables {
		if bytes.Contains(data, []byte(name)) {
			return name
		}
	}
	if bytes.IndexByte(data, 0) >= 0 {
		return ""
	}
	return habitIn(data)
}

// SignInProgram is like Sign, and also searches the files in zip and gzip archives, such as a .jar.
func SignInProgram(data []byte) string {
	s := search{room: maxUnpacked}
	return s.file(data, 0)
}

type search struct{ room int64 }

func (s *search) file(data []byte, depth int) string {
	if sign := Sign(data); sign != "" || depth == maxDepth {
		return sign
	}

	if stream, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
		return s.member(stream, depth)
	}
	archive, _ := zip.NewReader(bytes.NewReader(data), int64(len(data))) // most files are none
	if archive == nil {
		return ""
	}
	for _, f := range archive.File {
		if stream, err := f.Open(); err == nil {
			if sign := s.member(stream, depth); sign != "" {
				return sign
			}
		}
	}
	return ""
}

// member searches a file of an archive, as far as it can be read.
func (s *search) member(stream io.ReadCloser, depth int) string {
	defer stream.Close()
	data, _ := io.ReadAll(io.LimitReader(stream, s.room))
	if s.room -= int64(len(data)); s.room == 0 {
		return tooLarge
	}
	return s.file(data, depth+1)
}

func habitIn(text []byte) string {
	for _, h := range habits {
		word := []byte(h.word)
		if !bytes.Contains(text, word) {
			continue
		}
		for line := range bytes.Lines(text) {
			if bytes.Contains(line, word) && h.pattern.Match(line) {
				return h.word
			}
		}
	}
	return ""
}

// Findings is what a file of a script says about its batch job.
type Findings struct {
	Sign        string // see SignInProgram
	ControlsJob bool
}
