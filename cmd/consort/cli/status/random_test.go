package status

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"consort/shared/filelist"
)

var histories = flag.Int("histories", 40, "the number of random histories")

// sum stands for a computation.
func sum(text string) string { return filelist.Hash([]byte(text))[:12] }

type step struct {
	line string
	work func(*job)
	// reusesOutputs means that the command depends on its own old outputs, which is beyond the limit of a blind site.
	reusesOutputs bool
}

// pipeline has the commands of the random project, in the order in which they make sense.
var pipeline = []step{
	{line: "make clean", reusesOutputs: true, work: func(j *job) {
		j.remove("a.txt")
		j.remove("b.txt")
	}},
	{line: "make -B", reusesOutputs: true, work: func(j *job) { build(j, true) }},
	{line: "make", reusesOutputs: true, work: func(j *job) { build(j, false) }},
	{line: "reduce.sh", work: func(j *job) { j.write("out/cal.fits", sum(j.read("calib.txt")+j.read(j.glob("data/*.dat")...))) }},
	{line: "fix.sh", work: func(j *job) { // like sed -i
		j.read("out/cal.fits")
		j.write("out/cal.fits", "fixed "+strings.TrimPrefix(j.content["out/cal.fits"], "fixed "))
	}},
	{line: "model.sh >a.dat", work: func(j *job) { j.write("a.dat", sum("a"+j.read("calib.txt"))) }},
	{line: "model.sh >b.dat", work: func(j *job) { j.write("b.dat", sum("b"+j.read("calib.txt"))) }},
	{line: "sim.sh", work: func(j *job) { // the parameters name the output
		name := "sim/" + sum(j.read("name.par"))[:1] + ".res"
		j.write(name, sum(j.read("name.par", "calib.txt")))
	}},
	{line: "cached.sh", reusesOutputs: true, work: func(j *job) {
		if !j.has("cache.npy") {
			j.write("cache.npy", sum(j.read("calib.txt")))
		}
		j.write("cached.out", sum(j.read("cache.npy", "style.par")))
	}},
	{line: "scratch.sh", work: func(j *job) {
		j.write("scratch.tmp", sum(j.read("style.par")))
		j.write("scratch.out", sum(j.read("scratch.tmp")))
	}},
	{line: "row.sh 1", work: func(j *job) { j.write("rows/1.csv", sum("1"+j.read("row.sh", "name.par"))) }},
	{line: "row.sh 2", work: func(j *job) { j.write("rows/2.csv", "the same for all parameters "+j.read("row.sh")) }},
	{line: "plot.sh row", work: func(j *job) { j.write("row.png", sum(j.read("plot.sh", "rows/2.csv"))) }},
	{line: "total.sh", work: func(j *job) {
		j.hasFailed = len(j.glob("rows/*.csv")) == 0
		j.write("total.out", sum(j.read(j.glob("rows/*.csv")...)))
	}},
	{line: "plot.sh a", work: func(j *job) { j.write("a.png", sum(j.read("plot.sh", "a.dat", "style.par"))) }},
	{line: "plot.sh cal", work: func(j *job) { j.write("cal.png", sum(j.read("plot.sh", "out/cal.fits"))) }},
	{line: "paper.sh", work: func(j *job) { j.write("paper.pdf", sum(j.read("a.png", "b.txt"))) }},
}

// build is make with a makefile that omits some prerequisites.
func build(j *job, isForced bool) {
	j.read("Makefile")
	for _, rule := range []struct {
		target           string
		listed, unlisted []string
	}{
		{"a.txt", []string{"calib.txt"}, nil},
		{"b.txt", []string{"b.in"}, []string{"calib.txt"}},
		{"stamp", []string{"b.in"}, []string{".git/index", "ReadMe"}}, // git describe --dirty
	} {
		isNewer := func(name string) bool { return j.written[name] > j.written[rule.target] }
		if isForced || !j.has(rule.target) || slices.ContainsFunc(rule.listed, isNewer) {
			j.write(rule.target, sum(rule.target+j.read(slices.Concat(rule.listed, rule.unlisted)...)))
		}
	}
}

var ownFiles = []string{
	"calib.txt", "name.par", "style.par", "b.in", "ReadMe", ".git/index", "notes.md", "data/0.dat", "reduce.sh", "fix.sh",
	"model.sh", "sim.sh", "cached.sh", "scratch.sh", "row.sh", "total.sh", "plot.sh", "paper.sh", "Makefile",
}

// study is a random history.
type study struct {
	*world
	random *rand.Rand
	steps  []step          // a part of the pipeline
	isOwn  map[string]bool // the user's files
	hasRun map[string]bool
	events []string
	undo   func()
}

func newStudy(t *testing.T, seed int) *study {
	s := &study{world: storedWorld(t), random: rand.New(rand.NewPCG(uint64(seed), 19)), isOwn: map[string]bool{}, hasRun: map[string]bool{}}
	s.site = []site{withWatcher, withWatcher, withoutWatcher, blind}[seed%4]
	s.events = []string{fmt.Sprintf("seed %d, a site %s", seed, s.site)}
	for _, name := range ownFiles {
		s.world.edit(name)
		s.isOwn[name] = true
	}
	for _, step := range pipeline {
		if s.random.IntN(5) < 2 && (s.site != blind || !step.reusesOutputs) {
			s.steps = append(s.steps, step)
			s.commands[step.line] = step.work
		}
	}
	return s
}

func pick[T any](s *study, all []T) T { return all[s.random.IntN(len(all))] }

func (s *study) play(line string) {
	s.events = append(s.events, line)
	s.hasRun[line] = !s.run(line).HasFailed || s.hasRun[line]
}

func (s *study) edit(name string) {
	before, wasThere := s.content[name]
	s.events = append(s.events, "edit "+name)
	s.world.edit(name)
	s.undo = func() {
		s.events = append(s.events, "undo the edit of "+name)
		s.put(name, before)
		if !wasThere {
			s.remove(name)
		}
	}
}

func (s *study) next() {
	outputs := slices.DeleteFunc(slices.Sorted(maps.Keys(s.content)), func(name string) bool { return s.isOwn[name] })
	switch n := s.random.IntN(20); {
	case n < 3:
		s.edit(pick(s, ownFiles[:5]))
	case n < 4:
		s.edit(pick(s, ownFiles))
	case n < 5:
		name := fmt.Sprintf("data/%d.dat", 1+s.random.IntN(3))
		s.isOwn[name] = true
		s.edit(name)
	case n < 6 && s.undo != nil:
		s.undo()
	case n < 7 && len(outputs) > 0:
		s.edit(pick(s, outputs))
	case n < 9 && len(outputs) > 0:
		name := pick(s, append(outputs, "data/1.dat"))
		s.events = append(s.events, "rm "+name)
		s.remove(name)
	case n < 10:
		s.acceptRightOutput()
	case n < 15:
		r, _ := s.report()
		s.events = append(s.events, s.follow(r)...)
	default:
		s.play(pick(s, s.steps).line)
	}
}

// acceptRightOutput gives the user's word where it is true, which must not clear any wrong result.
func (s *study) acceptRightOutput() {
	clean := s.cleanRun()
	p := s.project()
	for _, name := range slices.Sorted(maps.Keys(s.content)) {
		path := s.path(name)
		if !s.isOwn[name] && s.content[name] == clean.content[name] && !p.fileAt(path).isEdited && !p.judge.file(path).isClean() {
			s.events = append(s.events, "accept "+name)
			found, _ := s.project().Accept("", path)
			s.dismiss(found)
			return
		}
	}
}

// cleanRun runs each command once on only the user's files.
func (s *study) cleanRun() *tree {
	clean := newTree()
	for name := range s.isOwn {
		if s.has(name) {
			clean.set(name, s.content[name])
		}
	}
	for _, step := range s.steps {
		if s.hasRun[step.line] {
			step.work(newJob(clean))
		}
	}
	return clean
}

// wrongResult returns the name of a file that differs from that of a clean run, or "".
func (s *study) wrongResult() string {
	clean := s.cleanRun()
	for _, name := range slices.Sorted(maps.Keys(s.content)) {
		if s.content[name] != clean.content[name] {
			return name
		}
	}
	return ""
}

// check reports whether "consort status --check" passes, and fails the test if it should not.
func (s *study) check() bool {
	r, lines := s.report()
	if name := s.wrongResult(); r.UpToDate && name != "" {
		s.Fatalf("%s\n%s\nwant a doubt, because a clean run gives another %s", strings.Join(s.events, "; "), lines, name)
	}
	return r.UpToDate
}

func TestCheckPassesOnlyRightResults(t *testing.T) {
	const events = 30
	passed := 0
	for seed := range *histories {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := newStudy(t, seed)
			for _, step := range slices.Clone(s.steps) {
				trial := newJob(&tree{content: maps.Clone(s.content), written: maps.Clone(s.written)})
				if step.work(trial); trial.hasFailed { // this project lacks an earlier step
					continue
				}
				s.play(step.line)
				if !s.check() {
					_, lines := s.report()
					t.Fatalf("%s\n%s\nwant no doubt after a first run", strings.Join(s.events, "; "), lines)
				}
			}

			for i := 0; i < events && s.steps != nil; i++ {
				s.next()
				if s.check() {
					passed++
				}
			}
		})
	}
	if all := *histories * events; passed < all/5 || passed > all*4/5 {
		t.Errorf("the check has passed after %d of %d events; want both outcomes often", passed, all)
	}
}

func TestAdviceSettlesEveryDoubt(t *testing.T) {
	for seed := range *histories {
		s := newStudy(t, seed)
		for _, step := range s.steps {
			s.play(step.line)
		}
		for i := 0; i < 15 && s.steps != nil; i++ {
			s.next()
		}

		s.events = append(s.events, "then the advice:")
		for round := 0; !s.check(); round++ {
			r, lines := s.report()
			if strings.Contains(lines, string(Failed)) { // this project lacks an earlier step
				break
			}
			if round == 12 {
				t.Fatalf("%s\n%s\nwant the advice to end the doubts", strings.Join(s.events, "; "), lines)
			}
			s.events = append(s.events, s.follow(r)...)
		}
	}
}
