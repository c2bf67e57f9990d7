package crate

import (
	"context"
	"fmt"
	"slices"

	"consort/shared/packages/solve"
	"consort/shared/prov"
	"consort/shared/rocrate"
	"consort/shared/script"
	"consort/shared/study"
)

// Reasons why files are left out.
const (
	noData    = "inputs and results (add with --data)"
	expired   = "files that have expired, and are neither in the project nor in git (add with --input)"
	withKeys  = "tables that contain URLs with keys"
	printed   = "saved standard output that no later step has read (add with --with)"
	elsewhere = "the crate has it for another step"

	// These files are private, so the crate only counts them.
	unread        = "of the project that no job has read (add with --with)"
	unreadOnNode  = "of the project " + prov.NotReadOnNode + " (add with --with)" // only as a wording for unread
	withheld      = "that the author has excluded (--without)"
	hidden        = "with a hidden name that no later step has read (add with --with)"
	withSecret    = "with the value of a secret (add with --allow-secrets)"
	namedWithKeys = "whose names contain keys from URLs"
)

var privateReasons = []string{unread, withheld, hidden, withSecret, namedWithKeys}

func (en *entry) isPrivate() bool { return slices.Contains(privateReasons, en.whyNot) }

// isExcluded reports whether a file is private although a job may need it.
func (en *entry) isExcluded() bool { return en.whyNot == withheld || en.whyNot == withSecret }

// repeatedBytes is the size below which each script has its own copy of a file, for people who browse the crate.
const repeatedBytes = 64 << 10

// choose decides about the files of projects and jobs: by their paths, and then also by what is on the disk now.
func (e *Export) choose(ctx context.Context) error {
	e.decideAll()
	if err := e.markPrerequisites(ctx); err != nil {
		return err
	}
	e.decideAll()
	e.locate(ctx)
	e.decideAll()

	for _, en := range e.entries {
		if en.isSubject && en.whyNot == withheld {
			return fmt.Errorf("--without matches %s or a copy of it, but that is a result that the crate is meant to reproduce; "+
				"keep that file with --with", en.Name)
		}
	}
	return ctx.Err()
}

func (e *Export) decideAll() {
	isWithheld := set{}           // results, by contentKey
	unseen := map[string]*entry{} // hidden results by SHA-256, because an input can have another name
	for _, en := range e.entries {
		e.decide(en)
		switch key := contentKey(en.SHA256, en.Size, en.Path); {
		case en.Kind == rocrate.OfResult && en.whyNot == withheld:
			isWithheld[key] = true
		case en.whyNot == hidden:
			unseen[en.SHA256] = en
		case en.Input == nil || en.Input.From == nil:
		case isWithheld[key]:
			en.whyNot = withheld
		case unseen[en.SHA256] != nil:
			en.whyNot = hidden
			en.Name = unseen[en.SHA256].shown()
		}
	}
	e.withholdCopies()
}

// withholdCopies leaves out the files with the content of an excluded one, which need not be on the disk any more.
func (e *Export) withholdCopies() {
	isWithheld := set{}
	for _, en := range e.entries {
		if en.whyNot == withheld && en.SHA256 != "" && script.IsDistinctive(en.Size) {
			isWithheld[en.SHA256] = true
		}
	}
	for _, en := range e.entries {
		if isWithheld[en.SHA256] && !en.isPrivate() && !e.patterns.keeps(en) {
			en.whyNot = withheld
		}
	}
}

func (e *Export) decide(en *entry) {
	en.isAdded = e.patterns.adds(en)
	switch {
	case e.patterns.excludes(en):
		en.whyNot = withheld
	case en.project != nil && e.isUnread(en):
		en.whyNot = unread
	case en.project != nil && en.project.script.Seal != nil && study.HasKeys(en.stored):
		en.whyNot = namedWithKeys
	case e.secretIn[en.SHA256] != "" && !e.AllowSecrets && !en.isSubject: // Review reports the others
		en.whyNot = withSecret
	case en.unlessAdded != "" && !en.isAdded:
		en.whyNot = en.unlessAdded
	default:
		en.whyNot = en.lack
	}
}

func (e *Export) isUnread(f *entry) bool {
	isAskedFor := f.isAdded || f.isPrerequisite
	return !isAskedFor && (f.use == script.NotRead || f.isReplaced && f.use != script.Read)
}

func (e *Export) decidePackage(en *entry, isExpired bool) {
	en.paths = []string{en.Name}
	if isExpired {
		en.lack = expired
	}

	switch {
	case e.Packages || e.patterns.adds(en) || en.Package.IsBuiltFromPyPI():
		e.decide(en)
	case en.Package.IsStub() && solve.IsBareStub(*en.Package):
		e.decide(en)
	case en.isOwnPackage():
		en.whyNot = "packages that were built on your machine (add with --with or --packages)"
	default:
		en.whyNot = "packages, which readers download from their channels (add with --packages)"
	}
}

// settle leaves out repeated contents, and takes the copies on this machine for what the server or the flags do not give.
// It returns one entry for each content that has expired.
func (e *Export) settle() (lost []*entry) {
	isKnown := set{} // the crate has the content, or says why not
	for _, en := range e.entries {
		if en.Place == "" || en.isPrivate() || en.whyNot == elsewhere {
			continue
		}

		isSmallFile := en.Kind == rocrate.OfFolder && en.Size < repeatedBytes
		isRepeated := en.Kind == rocrate.OfResult || en.Kind == rocrate.OfSource || isSmallFile
		isSupplied := en.whyNot != withKeys && e.Files.Path(en.SHA256) != ""
		isRecovered := en.whyNot == expired && (en.Size == 0 || e.recovered[en.SHA256] != "")
		if isKnown[en.SHA256] && !isRepeated {
			en.whyNot = elsewhere
		} else if isSupplied || isRecovered {
			en.whyNot = ""
		}
		if en.whyNot != expired { // otherwise a later job may still have it
			isKnown[en.SHA256] = true
		}
	}

	for _, en := range e.entries {
		if en.whyNot == expired && en.Place != "" && !isKnown[en.SHA256] {
			isKnown[en.SHA256] = true
			lost = append(lost, en)
		}
	}
	return lost
}
