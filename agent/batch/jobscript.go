package batch

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// JobScript describes a job script that its owner's Slurm runs as sbatch would; see DESIGN.md. Only a submit needs the
// fields without JSON.
type JobScript struct {
	StartDir string `json:"startDir"`
	Sweep    string `json:"sweep,omitempty"` // of which the job is a row
	Task     string `json:"task,omitempty"`  // its number, if the rows are submitted as one array

	Dependency string `json:"ownDependency,omitempty"` // in its own options, so with Slurm's ids

	SubmitDir  string   `json:"-"`
	Header     []string `json:"-"` // lines such as "#SBATCH --ntasks=2"
	Arguments  []string `json:"-"` // of sbatch
	Overrides  []string `json:"-"` // options that override Arguments
	Env        []string `json:"-"` // all variables of sbatch, as NAME=value
	Umask      string   `json:"-"`
	Limits     []string `json:"-"` // soft limits of sbatch, each an option of ulimit and a value: "-s 8192"
	IsDeferred bool     `json:"-"` // its owner no longer waits for the answer of sbatch

	Digest string                 `json:"-"` // of its definition; only equal tasks share an array
	After  [][]siteapi.Dependency `json:"-"` // as in siteapi.ForSlurm

	// The Tracker sets these.
	Conditions []string           `json:"-"` // After, as parts of --dependency
	Tasks      string             `json:"-"` // of the array, as in --array
	Order      siteapi.ArrayOrder `json:"-"`
}

// ScriptProgram is what a Program has in addition if it is a JobScript. Of the Program, the wrapper then uses Job, Epoch,
// Args, Srun, WatcherDir, WorkDir as the directory to sync, and Env as additions to the variables of the batch job.
type ScriptProgram struct {
	Header    []string
	StartDir  string
	IsInPlace bool     // StartDir is the user's own directory
	Task      string   // as in JobScript
	Submitted []string // variables that sbatch gets along with JobVariable, and that --export must not remove

	RerunFiles []RerunFile // nil: the script cannot run without the attempt's folder
}

//go:embed jobscript.bash
var jobScriptText string

// requeuedFile exists if Slurm has started a job script again.
const requeuedFile = "requeued"

// memoryKillFile exists if a process of a job script was killed for its use of memory.
const memoryKillFile = "memory"

// WasRequeued reports whether the job script in an attempt's folder has started more than once.
func WasRequeued(dir string) bool { return hasFile(dir, requeuedFile) }

// jobScriptWrapper returns the wrapper of a job script.
func (p Program) jobScriptWrapper(dir string) string {
	s := p.JobScript
	epoch := strconv.FormatUint(p.Epoch, 10)
	inPlace := ""
	if s.IsInPlace {
		inPlace = "yes"
	}

	lines := slices.Concat([]string{"#!/bin/bash -p"}, s.Header)
	for _, v := range [][2]string{
		{"dir", dir}, {"news", newsOf(dir)}, {"job", p.Job}, {"epoch", epoch}, {"workdir", s.StartDir},
		{"in_place", inPlace}, {"srun", p.Srun}, {"array_task", s.Task}, {"watcher_dir", p.WatcherDir},
	} {
		lines = append(lines, v[0]+"="+quote(v[1]))
	}
	variables := append(p.environment(), JobVariable+"="+p.Job, EpochVariable+"="+epoch)
	parts := markersText + nodesText + killsText + memoryText + p.outputsScript() + ProbesScript + WatcherScript
	lines = append(lines, p.rerunValues(dir, variables)...)
	lines = append(lines,
		nameMark+ids.BatchName(p.Job, p.Epoch),
		bashArray("consort_submitted", s.Submitted),
		bashArray("consort_variables", variables),
		bashArray("consort_command", p.Args),
		strings.Replace(jobScriptText, "# @PARTS@", parts, 1),
	)
	return strings.Join(lines, "\n") + wrapperEnd
}

// bashArray returns an assignment in one line, because sbatch looks for #PBS lines even after the first command, and
// refuses DOS line breaks.
func bashArray(name string, values []string) string {
	return name + "=(" + strings.ReplaceAll(quoteAll(values), "\n", `'$'\n''`) + ")"
}

func (s *ScriptProgram) check() error {
	for _, line := range s.Header {
		if !strings.HasPrefix(line, "#") || strings.ContainsAny(line, "\x00\n") {
			return fmt.Errorf("%w: %.80q is not a valid line for sbatch", ErrProgram, line)
		}
	}
	return nil
}

var wrapperPath = lazyregexp.New(`/([A-Za-z0-9-]+)-([0-9]+)/meta/` + WrapperFile + `(?: [0-9.]*)?$`)

// NameOfCommand returns the Spec.Name of a job script by the command that the queue shows, or the name of its
// array. It returns "" for any other job.
func NameOfCommand(command string) string {
	if m := tasksPath.FindStringSubmatch(command); m != nil {
		return m[1]
	}
	m := wrapperPath.FindStringSubmatch(command)
	if m == nil {
		return ""
	}
	epoch, _ := strconv.ParseUint(m[2], 10, 64) // no job has a number that is too large
	return ids.BatchName(m[1], epoch)
}
