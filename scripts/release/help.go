package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"

	"consort/coordinator/downloads"
)

// completionPaths are where each shell looks for the completion of a program.
var completionPaths = [][2]string{
	{"bash", "share/bash-completion/completions/%s"},
	{"fish", "share/fish/vendor_completions.d/%s.fish"},
	{"zsh", "share/zsh/site-functions/_%s"},
}

// collectHelp asks the programs for this machine for their completions and their help. Cobra can write man pages too,
// but it would have to be linked into the programs, and it reads their tables as Markdown, which joins the rows.
func (r *release) collectHelp() error {
	r.help = map[string][]file{}
	for _, name := range []string{downloads.ClientName, downloads.AgentName} {
		p, err := r.program(name, thisPlatform)
		if err != nil {
			return err
		}
		if r.help[name], err = r.manPages(p, nil, summaries[name]); err != nil {
			return err
		}
		for _, c := range completionPaths {
			script, err := output(exec.Command(p.path, "completion", c[0]))
			if err != nil {
				return err
			}
			r.help[name] = append(r.help[name], plain(fmt.Sprintf(c[1], name), script))
		}
	}
	return nil
}

// manPages returns the pages of the command with these words, and of all commands below it.
func (r *release) manPages(p program, words []string, summary string) ([]file, error) {
	words = words[:len(words):len(words)]
	help, err := output(exec.Command(p.path, append(words, "--help")...))
	if err != nil {
		return nil, err
	}
	name := strings.Join(append([]string{p.name}, words...), "-")

	var pages []file
	var related []string
	if len(words) > 0 {
		related = append(related, strings.TrimSuffix(name, "-"+words[len(words)-1]))
	}
	for _, m := range subcommands(string(help)) {
		more, err := r.manPages(p, append(words, m[1]), m[2])
		if err != nil {
			return nil, err
		}
		pages, related = append(pages, more...), append(related, name+"-"+m[1])
	}
	page := r.manPage(name, summary, string(help), related)
	return append(pages, plain("share/man/man1/"+name+".1.gz", gzipped([]byte(page)))), nil
}

var (
	heading        = regexp.MustCompile(`^[A-Z].*:$`)
	subcommandLine = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +(\S.*)$`)
	flagLine       = regexp.MustCompile(`^ +(-\S.*?)   +(\S.*)$`)
)

// subcommands returns the matches of subcommandLine in the lists of commands of a help text.
func subcommands(help string) (all [][]string) {
	_, sections, _ := strings.Cut(help, "\n\nUsage:\n")
	for _, section := range strings.Split(sections, "\n\n")[1:] {
		title, list, _ := strings.Cut(section, "\n")
		if !heading.MatchString(title) || title == "Aliases:" || title == "Examples:" {
			continue
		}
		for _, m := range subcommandLine.FindAllStringSubmatch(list, -1) {
			if m[1] != "help" {
				all = append(all, m)
			}
		}
	}
	return all
}

// manPage returns a help text of cobra in the format of man.
func (r *release) manPage(name, summary, help string, related []string) string {
	description, sections, _ := strings.Cut(help, "\n\nUsage:\n")
	usage, sections, _ := strings.Cut(sections, "\n\n")
	page := fmt.Sprintf(".TH %s 1 %s \"Consort %s\"\n.nh\n.ad l\n.SH NAME\n%s \\- %s\n", strings.ToUpper(name),
		r.version.time.Format("2006-01-02"), r.version.program, name, escape(summary))
	page += ".SH SYNOPSIS\n" + format(usage) + ".SH DESCRIPTION\n" + format(description)

	for section := range strings.SplitSeq(strings.TrimSpace(sections), "\n\n") {
		title, text, _ := strings.Cut(section, "\n")
		switch {
		case heading.MatchString(title):
			page += ".SH " + strings.ToUpper(strings.TrimSuffix(title, ":")) + "\n" + format(text)
		case !strings.HasPrefix(title, `Use "`):
			page += ".PP\n" + format(section)
		}
	}
	if len(related) > 0 {
		page += ".SH SEE ALSO\n.BR " + strings.Join(related, " (1),\n.BR ") + " (1)\n"
	}
	return page
}

// format fills paragraphs, and keeps the layout of indented lines.
func format(text string) string {
	var page strings.Builder
	for line := range strings.SplitSeq(text, "\n") {
		switch m := flagLine.FindStringSubmatch(line); {
		case line == "":
			page.WriteString(".PP\n")
		case m != nil:
			page.WriteString(".TP\n\\fB" + escape(m[1]) + "\\fR\n" + escape(m[2]) + "\n")
		case line[0] == ' ':
			page.WriteString(".nf\n" + escape(line) + "\n.fi\n")
		default:
			page.WriteString(escape(line) + "\n")
		}
	}
	return page.String()
}

// escape keeps man from reading text as a request, and from changing characters that readers paste.
func escape(text string) string {
	return `\&` + strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`).Replace(text)
}
