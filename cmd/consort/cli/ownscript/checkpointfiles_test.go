package ownscript

import (
	"slices"
	"strings"
	"testing"

	"consort/cmd/consort/cli/receive"
)

func TestCheckpointUploads(t *testing.T) {
	p := newProject(t, `mkdir -p ../out st/1; echo '*.h5' >.gitignore; touch .env .state c.h5 a.ck m.py st/1/x ../out/{st,other}`)
	for _, c := range []struct {
		pattern       string
		command       Command
		sent, lacking string
	}{
		{".state", Command{}, ".state", ".env c.h5"},
		{"c.h5", Command{}, "c.h5", ".env"},
		{"**/*.h5", Command{}, "a.ck", "c.h5"},
		{"../out/o*", Command{}, "a.ck", "../out/other"},
		{"../out/st", Command{}, "../out/st", "../out/other"},
		{".", Command{}, "a.ck", ".env c.h5"},
		{".*", Command{}, "a.ck", ".env"},
		{"*e*", Command{}, "a.ck", ".env"},
		{"c.h5", Command{Without: []string{"c.h5"}}, "a.ck", "c.h5"},
		{"c.h5", Command{Results: "res"}, "a.ck", "c.h5"},
		{"*", Command{Sweep: "s"}, "m.py st", "a.ck c.h5 st/1 st/1/x"},
		{"*", Command{Sweep: "s", With: []string{"st", "*.ck"}, Words: []string{"cat", "a.ck"}}, "a.ck st/1/x", "c.h5"},
	} {
		c.command.Parts.Patterns = []string{c.pattern}
		s := p.mustRead(c.command)
		for name := range strings.FieldsSeq(c.sent + " " + c.lacking) {
			_, got := s.Origin.Sent[name]
			if want := slices.Contains(strings.Fields(c.sent), name); got != want {
				t.Errorf("--checkpoint %s, sweep %q: %s is uploaded: %v, want %v", c.pattern, c.command.Sweep, name, got, want)
			}
		}
	}
	p.shell("ln -s st latest")
	_, err := p.read(Command{Sweep: "s", Words: []string{"cat", "latest/1/x"}, Parts: Parts{Patterns: []string{"st"}}})
	if err == nil || !strings.Contains(err.Error(), "would resume") {
		t.Errorf("a sweep that names a checkpoint through a link: %v, want a refusal", err)
	}
	if want := "is an input, add it with --with: a.ck, st/1/x"; !strings.Contains(p.notes, want) {
		t.Errorf("the messages lack %q:\n%s", want, p.notes)
	}
}

func TestCheckpointDownloads(t *testing.T) {
	p := newProject(t, "touch fit.py")
	for _, c := range []struct{ pattern, output, why string }{
		{".state", ".state/n", ""},
		{".state", ".state/.envrc", receive.WhyHidden},
		{".*", ".envrc", receive.WhyHidden},
		{".g*", ".git/config", receive.WhyHidden},
		{"fit*", "fit.py", receive.WhyCode},
		{"../out/st", "../out/st", ""},
		{"../out/st", "../out/other", receive.WhyOutside},
		{"../*", "../other", receive.WhyOutside},
	} {
		o := p.mustRead(Command{Parts: Parts{Patterns: []string{c.pattern}}}).Origin
		if _, why := o.Target(o.Here, o.Stored(c.output)); why != c.why {
			t.Errorf("--checkpoint %s withholds %s because %q, want %q", c.pattern, c.output, why, c.why)
		}
	}
}

func TestCheckpointPlaceholders(t *testing.T) {
	rows := Rows{columns: []*column{{name: "k"}, {name: "f", cells: []string{"@data/a"}}}}
	for pattern, want := range map[string]string{"st_{k}": "st_*", "**/{k}{k}*": "**/*", "{f}.ck": "**/*.ck", "{x}": "{x}"} {
		if got := rows.forAnyRow(pattern); got != want {
			t.Errorf("%s becomes %s, want %s", pattern, got, want)
		}
	}
}
