package worldtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing/fstest"
)

// habit is something that real scripts do. Its shell commands have the parameter in $n, the input "data" in $data, the
// files of the input "files" as arguments, and the site's scratch space in $scratch.
type habit struct {
	name    string
	prepare string               // runs in the first part; the checkpoint has the folder state
	print   string               // runs in any part; what it prints is a result
	want    func(request) string // what it prints; nil: whatever it prints alone

	needsSlurm bool
	program    string // a Go file in testdata/ways, which the code has as a compiled program
	// ownBatchJob is set if the habit keeps a job from being packed. A code has at most one such habit, because a second
	// one would hide that the first was missed.
	ownBatchJob bool
}

var habits = []habit{
	{
		name:  "scratch folder",
		print: `d=$scratch/${SLURM_JOB_ID:-$CONSORT_JOB}; mkdir -p "$d"; echo $n >>"$d/lines"; cat "$d/lines"`,
		want:  request.lineOfN, ownBatchJob: true,
	},
	{
		name:  "identifier in a header",
		print: `case $CONSORT_JOB_IRI in http*://*/id/job/"$CONSORT_JOB") echo $n ;; esac`,
		want:  request.lineOfN,
	},
	{
		name: "compiled scratch folder", program: "scratch.go",
		print: `./scratch "$scratch" $n`,
		want:  request.lineOfN, ownBatchJob: true,
	},
	{
		name: "srun", needsSlurm: true,
		print: `MINE=$n srun sh -c 'echo $MINE >>step'; cat step`,
		want:  request.lineOfN,
	},
	{
		name: "pool of processes",
		print: `for i in 1 2 3; do echo $i $n >>"$TMPDIR/worker$i" & done; wait
cat "$TMPDIR"/worker*; echo $CONSORT_CORES $OMP_NUM_THREADS`,
		want: func(r request) string { return fmt.Sprintf("1 %d\n2 %[1]d\n3 %[1]d\n1 1\n", r.n) },
	},
	{
		name: "ends its own child",
		print: `mkfifo "$TMPDIR/born"; sh -c 'echo >"$TMPDIR/born"; exec sleep 20' & read _ <"$TMPDIR/born"
kill $!; wait $! || echo $?`,
		want: func(request) string { return "143\n" },
	},
	{
		name:  "settings at home",
		print: `echo $n >>"$HOME/.settings"; cat "$HOME/.settings"`,
		want:  request.lineOfN,
	},
	{
		name:  "files in their order",
		print: `cat "$@"`,
		want:  func(r request) string { return linesOf(r.files, func(f givenFile) string { return f.content }) },
	},
	{
		name:  "files by their names",
		print: `for file in files/*; do echo "$file $(cat "$file")"; done`,
		want: func(r request) string {
			return linesOf(r.filesByName(), func(f givenFile) string { return "files/" + f.name + " " + f.content })
		},
	},
	{
		name:  "list of inputs",
		print: `echo "$data" "$@"; cat "$CONSORT_INPUTS"`,
	},
	{
		name:    "input and output with one name",
		prepare: `cat "$data" >output.txt; echo $n >>output.txt`,
		print:   `cat output.txt`,
		want:    func(r request) string { return r.data.content + "\n" + r.lineOfN() },
	},
	{
		name:    "newest file",
		prepare: `for step in 9 10 2; do sleep 0.02; echo $n >state/step$step; done`,
		print:   `ls -t state/step* files/*`,
		want: func(r request) string {
			return "state/step2\nstate/step10\nstate/step9\n" +
				linesOf(r.filesByName(), func(f givenFile) string { return "files/" + f.name })
		},
	},
	{
		name:    "script that it has written",
		prepare: `printf '#!/bin/sh\necho %s\n' $n >state/helper; chmod +x state/helper`,
		print:   `state/helper`,
		want:    request.lineOfN,
	},
}

// file returns the path of the result that has what the habit prints.
func (h habit) file() string { return "report/" + strings.ReplaceAll(h.name, " ", "-") }

// randomCode is a script with some habits.
type randomCode struct {
	name   string
	habits []habit
	pause  int          // how many habits print before the place at which the code can save its state
	files  fstest.MapFS // below "code"
}

// randomCodes returns one code that can be packed and has all habits that allow it, and one for each other habit.
func randomCodes(random *rand.Rand, hasSlurm bool) []*randomCode {
	shared := slices.DeleteFunc(slices.Clone(habits), func(h habit) bool {
		return h.ownBatchJob || h.needsSlurm && !hasSlurm
	})
	codes := []*randomCode{{habits: shared}}
	for _, h := range habits {
		if h.ownBatchJob && (hasSlurm || !h.needsSlurm) {
			some := slices.DeleteFunc(slices.Clone(shared), func(habit) bool { return random.IntN(2) == 0 })
			codes = append(codes, &randomCode{habits: append(some, h)})
		}
	}
	for i, c := range codes {
		random.Shuffle(len(c.habits), func(i, j int) { c.habits[i], c.habits[j] = c.habits[j], c.habits[i] })
		c.name, c.pause = fmt.Sprint("code", i), random.IntN(len(c.habits))
	}
	codes[0].pause = 0 // so each habit is tried after a checkpoint, with every seed
	return codes
}

// script returns the code. With $PAUSES, it waits in its middle for the signal to save its state.
func (c *randomCode) script(scratch string) string {
	var first, second strings.Builder
	for _, h := range c.habits {
		fmt.Fprintln(&first, h.prepare)
	}
	for i, h := range c.habits {
		part := &second
		if i < c.pause {
			part = &first
		}
		fmt.Fprintf(part, "{ %s; } >%s\n", h.print, h.file())
	}
	return fmt.Sprintf(`set -e
scratch='%s' n=$1 data=$2
shift 2
if [ ! -e state ]; then
mkdir state report
echo $n >state/begun
%s
trap 'exit 85' USR1
[ -z "$PAUSES" ] || while :; do : >ready; sleep 0.5; done
fi
%s`, scratch, &first, &second)
}

// definition returns the definition.toml of the code under a name, with further keys.
func (c *randomCode) definition(name, keys string) string {
	files := "'run.sh'"
	for _, h := range c.habits {
		if h.program != "" {
			files += ", '" + strings.TrimSuffix(h.program, ".go") + "'"
		}
	}
	return fmt.Sprintf(`format = 2
name = %q
version = "1"
title = "Random habits"
files = [%s]
duration = { default = "10m", max = "20m" }
parameter = [{ name = "n", type = "int", min = 0 }]
input = [{ name = "data", file = "./", writable = true }, { name = "files", multiplicity = "*" }]
output = [
  { name = "report", main = true, file = "report/*", multiplicity = "*", stay = true },
  { name = "output", file = "output.txt", multiplicity = "0..1" },
]
run.command = ["sh", "run.sh", "{param.n}", "{input.data}", "{input.files}"]
resources.memory = "50 MiB"
%s`, name, files, keys)
}

// request is what a user sends to a randomCode.
type request struct {
	n     int
	data  givenFile
	files []givenFile
}

// givenFile has one line.
type givenFile struct{ name, content string }

func (r request) lineOfN() string { return fmt.Sprintln(r.n) }

func (r request) filesByName() []givenFile {
	byName := func(a, b givenFile) int { return strings.Compare(a.name, b.name) }
	return slices.SortedFunc(slices.Values(r.files), byName)
}

func linesOf(files []givenFile, line func(givenFile) string) (text string) {
	for _, f := range files {
		text += line(f) + "\n"
	}
	return text
}

// differences are the smallest changes of a request that a code can see.
var differences = []func(r *request){
	func(r *request) { r.n++ },
	func(r *request) { r.data.content += " changed" },
	func(r *request) { r.files[0], r.files[1] = r.files[1], r.files[0] },
	func(r *request) { r.files[0].name, r.files[1].name = r.files[1].name, r.files[0].name },
	func(r *request) { r.files[0].name = "other.txt" },
}

// randomRequests returns a request, and others that each have one of the differences.
func randomRequests(random *rand.Rand, others int) []request {
	first := request{n: random.IntN(1000), data: givenFile{"output.txt", fmt.Sprint("data ", random.Int())}}
	for _, i := range random.Perm(2 + random.IntN(3)) {
		first.files = append(first.files, givenFile{fmt.Sprintf("%c.txt", 'a'+i), fmt.Sprint("line ", random.Int())})
	}
	all := []request{first}
	for _, i := range random.Perm(len(differences))[:others] {
		r := first
		r.files = slices.Clone(r.files)
		differences[i](&r)
		all = append(all, r)
	}
	return all
}
