package ownscript

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

// What is said about paths that lead out of the current folder.
const (
	rewritten = "Paths rewritten for the site"
	kept      = "Paths passed unchanged, because they also work at the site"
	ofSite    = "Not uploaded; the job will look for these paths at the site"
)

var (
	// option matches what can precede a path in one argument: --in=, in=, -I, and the @ of a list.
	option = lazyregexp.New(`^(-*[\w.-]+=@?|-[A-Za-z]|@)`)
	// extension matches the [1] of image.fits[1].
	extension = lazyregexp.New(`(\[[^]/]*\])+$`)
	// ofSystem matches absolute paths that each machine has for itself.
	ofSystem = lazyregexp.New(`^/[^/]*/?$|^/(dev|proc|sys|etc|bin|sbin|lib|lib64|usr/(s?bin|lib|lib64|include))/`)
)

// readArguments adds the arguments to the command, and notes the files that they name.
func (s *Script) readArguments(context.Context) error {
	for _, word := range s.Words[1:] {
		if !utf8.ValidString(word) {
			return fmt.Errorf("the argument %q is not UTF-8", word)
		}
		before, value := "", word
		if !s.exists(s.relative(word)) {
			before = option.FindString(word)
			value = word[len(before):]
		}
		if isReference(value) {
			s.argv = append(s.argv, escape(before)+s.chain(value))
			continue
		}

		if err := s.readArgument(before, value); err != nil {
			return err
		}
	}
	return s.Rows.checkUse(s.Templates(), s.Notef)
}

func (s *Script) readArgument(before, value string) error {
	paths := []string{value}
	if !s.exists(s.relative(value)) && !extension.MatchString(value) {
		paths = strings.Split(value, ",")
	}
	for i, typed := range paths {
		found, err := s.readSitePath(typed, before == "" && len(paths) == 1)
		switch {
		case len(found) > 1:
			for _, p := range found {
				s.argv = append(s.argv, escape(p))
			}
			return nil
		case found != nil:
			paths[i] = found[0]
		case err == nil:
			paths[i], err = s.readPath(typed)
		}
		if err != nil {
			return err
		}
	}
	s.argv = append(s.argv, s.Rows.template(before+strings.Join(paths, ",")))
	return nil
}

func escape(text string) string { return strings.ReplaceAll(text, "{", "{{") }

func isReference(text string) bool { return definition.ParseReference(text).Kind == definition.FromJob }

// chain adds an input for results of other jobs, and returns its placeholder.
func (s *Script) chain(reference string) string {
	in := definition.Input{Name: fmt.Sprint("earlier_", len(s.chained)+1), Default: reference}
	s.chained = append(s.chained, in)
	return "{input." + in.Name + "}"
}

func leavesFolder(typed string) bool {
	return filepath.IsAbs(typed) || slices.Contains(strings.Split(filepath.ToSlash(typed), "/"), "..")
}

// readPath notes what a text names if it is a path, and returns the text for the site. It can have placeholders.
func (s *Script) readPath(typed string) (string, error) {
	if typed == "" || strings.Contains(typed, "://") || s.isOtherText(typed) {
		return typed, nil
	}
	forSite := typed
	if p := s.relative(typed); leavesFolder(typed) {
		if filepath.IsAbs(p) || filepath.IsAbs(typed) && (s.isExcluded(p) || s.isOfSite(typed, p)) {
			if s.isExcluded(p) {
				s.pass(p, selection.Excluded)
			}
			if !strings.ContainsAny(typed, "$^") { // as in a program for awk
				s.note(ofSite, typed)
			}
			return typed, nil
		}
		if forSite = p; strings.HasSuffix(filepath.ToSlash(typed), "/") {
			forSite += "/"
		}
	} else if s.exists(path.Dir(p)) {
		forSite = filepath.ToSlash(typed)
	}
	if forSite != typed {
		s.detail(rewritten, typed+" as "+forSite)
	}

	s.given = append(s.given, extension.ReplaceAllString(s.relative(forSite), ""))
	for text := range s.Rows.instances(forSite) {
		if filepath.IsAbs(text) {
			s.note(ofSite+" (to upload a row's file, write @ before its path)", text)
		} else if err := s.nameArgument(text, forSite == typed); err != nil {
			return "", err
		}
	}
	return forSite, nil
}

// pathPattern matches a path with wildcards or with the values of rows.
var pathPattern = lazyregexp.New(`^[^\s'"(;<>|]*[{*?][^\s'"(;<>|]*$`)

// isOtherText reports whether an argument with ".." is no path here, like the text for sh -c. To simplify it as a path
// would change the command.
func (s *Script) isOtherText(typed string) bool {
	end := strings.LastIndex(filepath.ToSlash(typed)+"/", "/../")
	if end <= 0 || pathPattern.MatchString(typed[:end]) {
		return false
	}
	before := typed[:end]
	return s.isOtherText(before) || !s.exists(s.relative(before))
}

// isOfSite reports whether an absolute path is meant for the machine on which the script runs.
func (s *Script) isOfSite(typed, p string) bool {
	fixed := p
	if i := strings.IndexAny(p, "{*?["); i >= 0 && !s.exists(p) {
		fixed = p[:i] + "_"
	}
	return project.LevelsUp(p) > 0 && (project.IsAncestor(p) || ofSystem.MatchString(typed) || !s.exists(path.Dir(fixed)))
}

func (s *Script) nameArgument(text string, isAsTyped bool) error {
	p := s.relative(text)
	found := s.dir().Glob(p)
	if beginsAsRegexp.MatchString(p) {
		found = nil
	}
	if found == nil {
		found = []string{extension.ReplaceAllString(p, "")}
	}
	why := selection.Named
	if strings.ContainsAny(text, "*?") {
		why = selection.Matched
	}

	for _, p := range found {
		switch {
		case p == "." && s.OnlyNamed:
			s.names = append(s.names, selection.WorkingDir)
		case p == "." || p == "":
		case project.IsAncestor(p):
			s.Origin.Named = append(s.Origin.Named, p)
			if s.OnlyNamed || project.LevelsUp(p) > s.Origin.ProjectLevels {
				s.note("These parent directories are not uploaded in full, although an argument names them; add "+
					"the files that the job needs with --with", p)
			}
		case s.isExcluded(p):
			s.pass(p, selection.Excluded)
			s.Origin.Named = append(s.Origin.Named, p)
		default:
			if project.LevelsUp(p) > 0 && isAsTyped {
				s.detail(kept, text)
			}
			if err := s.name(p, why); err != nil {
				return err
			}
		}
	}
	return nil
}

// beginsAsRegexp matches a name such as ".*", which as a pattern would upload all hidden files.
var beginsAsRegexp = lazyregexp.New(`(^|/)\.[*?\[]`)
