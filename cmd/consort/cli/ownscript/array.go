package ownscript

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/sbatch"
	"consort/shared/script"
	"consort/shared/sweep"
	"consort/shared/userapi"
)

// taskColumn is the column of an array's sweep.
const taskColumn = "task"

// leastArrayID is far above Slurm's job ids, so a command with the id of an array reaches no other job.
// The ids still fit into a 32-bit integer, because codes use them as seeds.
const (
	leastArrayID = 1_200_000_000
	arrayIDs     = 900_000_000
)

var (
	waitsForArray   = lazyregexp.New(`\bafter[a-z]*:["']?\$\{?` + sbatch.ArrayIDVariable)
	notForSlurm     = lazyregexp.New(`(?m)^\s*(#|echo\b[^;&|\n]*$|.*\bconsort\s).*`)
	mailsEachOrNone = lazyregexp.New(`(?i)ARRAY_TASKS|NONE`)
	callsSlurm      = lazyregexp.New(`\b(sbatch|scancel|scontrol|squeue|sacct)\b`)
)

// readArray turns --array into the rows of a sweep. It also decides where the results go.
func (s *Script) readArray(context.Context) error {
	o := s.job.take("array")
	if tasks := s.job.header.TakeForeignArray(); tasks != "" && s.job.isJobScript && s.job.find("ignore-pbs") == nil {
		o = cmp.Or(o, &sbatch.Option{Name: "array", Value: tasks})
	}
	if o == nil || o.Value == "" {
		s.Results = cmp.Or(s.Results, s.Sweep)
		s.Origin.Results = s.local(s.relative(s.Results))
		return nil
	}
	if s.Rows.columns != nil {
		return s.job.refuse(*o, "a job array is already a sweep, so it cannot be combined with --each or --rows")
	}
	array, err := sbatch.ParseArray(o.Value, sweep.MaxRows)
	if err != nil {
		return s.job.refuse(*o, err)
	}

	if err := s.checkArray(*o); err != nil {
		return err
	}

	id := strconv.Itoa(leastArrayID + rand.IntN(arrayIDs))
	s.Array = &array
	name := cmp.Or(s.job.find("job-name"), new(sbatch.Option)).Value
	s.Sweep = cmp.Or(s.Sweep, script.Name(cmp.Or(name, s.JobName, s.job.name, s.Words[0]))+"-"+id)
	s.Origin.IsArray = true

	maps.Copy(s.variables, array.Variables())
	s.variables[sbatch.ArrayIDVariable] = id
	s.variables[sbatch.TaskVariable] = "{param." + taskColumn + "}"

	tasks := &column{name: taskColumn, isOfArray: true}
	for _, task := range array.Tasks {
		tasks.cells = append(tasks.cells, strconv.Itoa(task))
	}
	s.Rows.Each = []userapi.Each{{Name: taskColumn, Values: tasks.cells}}
	return s.Rows.addAxis(len(tasks.cells), tasks)
}

// MayBeSlurmArray reports whether the tasks become one array in Slurm, unless the server or Slurm finds an obstacle.
func (s *Script) MayBeSlurmArray() bool {
	a := s.Account
	return s.job.isJobScript && a.InPlace != nil && FindSite(a.Sites, a.Name).SlurmKeepsQueue
}

// checkArray looks for what would go wrong if each task were a Slurm job of its own.
func (s *Script) checkArray(o sbatch.Option) error {
	if s.Sweep != "" && strings.Trim(s.Sweep, "0123456789_+") == "" {
		return s.job.refuse(o, "the array's --name must contain a letter, because --dependency would mistake a "+
			"number for a Slurm job id")
	}

	text := notForSlurm.ReplaceAllString(string(s.job.text)+"\n"+strings.Join(s.Words, "\n"), "")
	s.NeedsSlurmArray = waitsForArray.MatchString(text)
	if s.NeedsSlurmArray && !s.MayBeSlurmArray() {
		return s.job.refuse(o, "the script makes another job depend on $"+sbatch.ArrayIDVariable+
			", but Slurm does not know that id and would not wait. Submit the dependent job yourself with: consort "+
			"sbatch --dependency=afterok:ID")
	}
	if strings.Contains(text, sbatch.ArrayIDVariable) && callsSlurm.MatchString(text) {
		s.WithoutSlurmArray = append(s.WithoutSlurmArray, "Warning: Slurm's commands do not know the id in $"+
			sbatch.ArrayIDVariable+", so a job that depends on it will not wait. Use $SLURM_JOB_ID for one task, and "+
			"Consort's commands for the whole array.")
	}
	if mail := s.job.find("mail-type"); mail != nil && !mailsEachOrNone.MatchString(mail.Value) {
		s.WithoutSlurmArray = append(s.WithoutSlurmArray, "Warning: Slurm sends an email only for the last task, and "+
			"not for the array as a whole. To get one email for the whole array, add --notify mail.")
	}
	return nil
}

// keepArrayID gives an array the id of its stored sweep.
func (s *Script) keepArrayID() {
	id, err := strconv.Atoi(s.Earlier.Definition.Run.Environment[sbatch.ArrayIDVariable])
	if s.Array != nil && err == nil && id >= leastArrayID {
		s.variables[sbatch.ArrayIDVariable] = strconv.Itoa(id)
	}
	if round := s.Earlier.Definition.Run.Environment[sbatch.RoundVariable]; round != "" {
		s.variables[sbatch.RoundVariable] = round
	}
}

// BeginRound makes the tasks of an array replace their stores at the site, if all these tasks of its sweep run again.
func (s *Script) BeginRound(tasks []string) {
	isRepeated := map[string]bool{}
	for _, task := range s.Array.Tasks {
		isRepeated[strconv.Itoa(task)] = true
	}
	if !slices.ContainsFunc(tasks, func(task string) bool { return !isRepeated[task] }) {
		s.variables[sbatch.RoundVariable] = ids.NewKey()
	}
}
