package study

import (
	"maps"
	"slices"
	"strings"

	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/script"
	"consort/shared/userapi"
)

func isScript(c *userapi.StudyCode) bool { return ids.IsScript(c.Ref) && c.Command != "" }

// Label returns the name by which an author knows a code: a script's file, or else the name with the version.
func Label(c *userapi.StudyCode) string {
	if !isScript(c) {
		return CodeName(c.Ref)
	}
	return script.ShownName(c.Ref, c.Command)
}

// StepLabel is Label for the codes of a step.
func StepLabel(s *userapi.Study, step *userapi.Step) string {
	var labels []string
	for i := range s.Codes {
		if step.Codes[s.Codes[i].Ref] > 0 {
			labels = appendNew(labels, Label(&s.Codes[i]))
		}
	}
	if step.Sweep != "" {
		return InWords(labels) + " (sweep " + step.Sweep + ")"
	}
	return InWords(labels)
}

func appendNew(list []string, text string) []string {
	if slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

// codesText names the published codes, and each script once, however often it was edited.
func codesText(codes []userapi.StudyCode, jobs map[string]int) string {
	var texts, scripts []string
	runs := map[string]int{}
	for _, c := range codes {
		label := Label(&c)
		if isScript(&c) {
			scripts = appendNew(scripts, label)
			runs[label] += jobs[c.Ref]
			continue
		}
		about := append([]string{Count(jobs[c.Ref], "job")}, c.Cite...)
		texts = append(texts, label+" ("+strings.Join(about, "; ")+")")
	}

	for i, label := range scripts {
		if runs[label] > 1 {
			scripts[i] += " (" + Count(runs[label], "job") + ")"
		}
	}
	if len(scripts) == 1 {
		texts = append(texts, "the script "+scripts[0])
	} else if len(scripts) > 1 {
		texts = append(texts, "the scripts "+InWords(scripts))
	}
	return InWords(texts)
}

// DependenciesText names the direct dependencies of some codes with all their versions, or returns "".
func DependenciesText(codes ...userapi.StudyCode) string {
	versions := map[string][]string{}
	for _, c := range codes {
		for _, d := range c.Dependencies {
			versions[d.Name] = appendNew(versions[d.Name], d.Version)
		}
	}

	var texts []string
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		text := InWords(versions[name])
		if len(versions[name]) > 1 {
			text = "(versions " + text + ")"
		}
		texts = append(texts, name+" "+text)
	}
	return InWords(texts)
}

// lockOf returns the SHA-256 of a code's lock file, or "".
func lockOf(c userapi.StudyCode) string {
	for _, f := range c.Files {
		if f.Path == packages.LockFile {
			return f.SHA256
		}
	}
	return ""
}

// LacksLock reports whether a script is known to have used the software of its site.
func LacksLock(c userapi.StudyCode) bool { return isScript(&c) && c.Files != nil && lockOf(c) == "" }

// LabelsWhere names the codes that pass a test, or returns "".
func LabelsWhere(codes []userapi.StudyCode, test func(userapi.StudyCode) bool) string {
	var labels []string
	for _, c := range codes {
		if test(c) {
			labels = appendNew(labels, Label(&c))
		}
	}
	return InWords(labels)
}

// softwareText ends the sentence that names the codes. It gives versions only to the codes that had them.
func softwareText(codes []userapi.StudyCode) string {
	var locks []string
	byLock := map[string][]userapi.StudyCode{}
	for _, c := range codes {
		if c.Dependencies != nil {
			locks = appendNew(locks, lockOf(c))
			byLock[lockOf(c)] = append(byLock[lockOf(c)], c)
		}
	}

	if locks == nil {
		return "."
	}
	if len(byLock[locks[0]]) == len(codes) {
		return ", using " + DependenciesText(codes...) + "."
	}

	var clauses []string
	for _, lock := range locks {
		labels := LabelsWhere(byLock[lock], func(userapi.StudyCode) bool { return true })
		clauses = append(clauses, labels+" used "+DependenciesText(byLock[lock]...))
	}
	if others := LabelsWhere(codes, LacksLock); others != "" {
		clauses = append(clauses, others+" used the software installed at the site")
	}
	return ". Of these, " + strings.Join(clauses, "; ") + "."
}

// SoftwareNote tells an author for which codes the paragraph may lack dependencies, or returns "".
func SoftwareNote(s *userapi.Study) string {
	var notes []string
	if labels := LabelsWhere(s.Codes, func(c userapi.StudyCode) bool { return c.OnlyImports }); labels != "" {
		notes = append(notes, "For "+labels+", the paragraph names only the imported packages, because the "+
			"dependency list is frozen (it lists every installed package) or is not on the server. Add any other "+
			"program that the code runs.")
	}
	if labels := LabelsWhere(s.Codes, LacksLock); labels != "" {
		notes = append(notes, "The paragraph lists no dependencies for "+labels+", which used the software "+
			"installed at the site. Add them yourself.")
	}
	return strings.Join(notes, " ")
}
