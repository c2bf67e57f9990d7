package sbatch

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
)

// Variables that Slurm sets for the task of an array.
const (
	ArrayIDVariable  = "SLURM_ARRAY_JOB_ID"
	TaskVariable     = "SLURM_ARRAY_TASK_ID"
	LastTaskVariable = "SLURM_ARRAY_TASK_MAX"
)

// Array is the value of --array.
type Array struct {
	Tasks    []int // ascending
	Step     int
	Parallel int // 0: no limit
}

var taskRange = lazyregexp.New(`^\[? *(\d{1,9})\]?(?:-(\d{1,9})\]?(?::(\d{1,9})\]?)?)?$`)

var errArray = errors.New("expected task numbers such as 1-200, 0-15:4, 1,5,7-9 or 1-200%20")

// ParseArray reads an array of at most so many tasks.
func ParseArray(text string, most int) (Array, error) {
	list, limit, hasLimit := strings.Cut(text, "%")
	parallel, err := strconv.ParseUint(strings.TrimSuffix(limit, "]"), 10, 31)
	if hasLimit && err != nil {
		return Array{}, errArray
	}

	a := Array{Parallel: min(int(parallel), most)}
	tasks := map[int]bool{}
	count := 0
	for part := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		m := taskRange.FindStringSubmatch(part)
		if m == nil {
			return Array{}, errArray
		}
		first, _ := strconv.Atoi(m[1]) // the pattern has checked all three
		last, _ := strconv.Atoi(cmp.Or(m[2], m[1]))
		step, _ := strconv.Atoi(cmp.Or(m[3], "1"))
		if last < first || step == 0 {
			return Array{}, errArray
		}

		count += (last-first)/step + 1
		if count > most {
			return Array{}, fmt.Errorf("an array can have at most %d tasks", most)
		}
		for task := first; task <= last; task += step {
			tasks[task] = true
		}
		if m[3] != "" {
			a.Step = cmp.Or(a.Step, step)
		}
	}
	if count == 0 {
		return Array{}, errArray
	}

	a.Tasks = slices.Sorted(maps.Keys(tasks))
	a.Step = max(1, a.Step)
	return a, nil
}

var taskNumber = lazyregexp.New(`^(0|[1-9]\d{0,8})$`)

// IsTask reports whether a text is the number of a task, as Slurm writes it.
func IsTask(text string) bool { return taskNumber.MatchString(text) }

// TaskList is the reverse of ParseArray, for ascending tasks without a limit.
func TaskList(tasks []int) string { return joinTasks(tasks, true) }

// TaskRanges is TaskList for scancel, which refuses steps such as 1-9:2.
func TaskRanges(tasks []int) string { return joinTasks(tasks, false) }

func joinTasks(tasks []int, hasSteps bool) string {
	var parts []string
	for len(tasks) > 0 {
		n := 1
		for n < len(tasks) && tasks[n]-tasks[n-1] == tasks[1]-tasks[0] {
			n++
		}
		switch {
		case n > 1 && tasks[1]-tasks[0] == 1:
			parts = append(parts, fmt.Sprintf("%d-%d", tasks[0], tasks[n-1]))
		case n > 2 && hasSteps:
			parts = append(parts, fmt.Sprintf("%d-%d:%d", tasks[0], tasks[n-1], tasks[1]-tasks[0]))
		default:
			parts = append(parts, strconv.Itoa(tasks[0]))
			n = 1
		}
		tasks = tasks[n:]
	}
	return strings.Join(parts, ",")
}

// Variables returns the variables that describe the list of tasks.
func (a Array) Variables() map[string]string {
	return map[string]string{
		"SLURM_ARRAY_TASK_COUNT": strconv.Itoa(len(a.Tasks)),
		"SLURM_ARRAY_TASK_MIN":   strconv.Itoa(a.Tasks[0]),
		LastTaskVariable:         strconv.Itoa(a.Tasks[len(a.Tasks)-1]),
		"SLURM_ARRAY_TASK_STEP":  strconv.Itoa(a.Step),
	}
}

// Task is a task of an array that Slurm sees as a single job.
type Task struct {
	Array, Index, Last string // an empty value is unknown
}

// TaskOf finds the variables of a task among words of the form NAME=VALUE.
func TaskOf(words []string) Task {
	values := map[string]string{}
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		values[name] = value
	}
	return Task{Array: values[ArrayIDVariable], Index: values[TaskVariable], Last: values[LastTaskVariable]}
}

// Options returns the options with which a single job behaves like the task. Slurm sends one mail for a whole array, so
// only the last task asks for mail.
func (t Task) Options(all []Option) (own []Option) {
	mailsEach := slices.ContainsFunc(all, func(o Option) bool {
		return o.Name == "mail-type" && strings.Contains(strings.ToUpper(o.Value), "ARRAY_TASKS")
	})
	sendsMail := mailsEach || t.Last == "" || t.Last == t.Index

	for _, o := range all {
		if o.Name == "output" || o.Name == "error" || o.Name == "input" {
			o.Value = t.fill(o.Value)
		}
		if o.Name != "mail-type" || sendsMail {
			own = append(own, o)
		}
	}
	return own
}

// fill replaces %A and %a in a file name.
func (t Task) fill(pattern string) string {
	const widest = 10
	if strings.Contains(pattern, `\`) { // then Slurm replaces nothing
		return pattern
	}
	return inFileName.ReplaceAllStringFunc(pattern, func(part string) string {
		value := map[byte]string{'A': t.Array, 'a': t.Index}[part[len(part)-1]]
		if part[0] != '%' || value == "" {
			return part
		}
		width, _ := strconv.Atoi(part[1 : len(part)-1])
		return strings.Repeat("0", max(0, min(width, widest)-len(value))) + value
	})
}

// RoundVariable changes when all tasks of an array run again, so that they replace their stores at the site.
const RoundVariable = "ARRAY_ROUND_IN_CONSORT"
