package siteapi

import (
	"slices"
	"strings"

	"consort/shared/ids"
)

// Codes of failures. Programs decide by the code, and people read the message. A failure that no program treats
// specially has no code. The log stores codes, so a new code needs a new feature level.
const (
	FailureInput         = "input"           // an input could not or may not be fetched or used
	FailureInputTooLarge = "input-too-large" // an unpacked input is over a limit of the site
	FailureJobSize       = "job-size"        // the job is over a limit of the batch system
	FailureSoftware      = "software"        // a module, environment or container did not start
	FailureMemory        = "memory"          // the job was killed for using too much memory
	FailureRunLimit      = "run-limit"       // the job reached its time limit
	FailureEarlyStop     = "early-stop"      // the code ended a part so soon that it cannot have advanced much
)

// Codes of notes.
const (
	NoteInput    = "input"     // can name an input's files, which not every reader of the job may know
	NoteDoubt    = "doubt"     // another run could give other results, so the job is never reused
	NoteUsedSite = "used-site" // what the job used of its owner's account at a site; the job is never reused
	NoteUnits    = "units"     // a sweep's table spells units as its format requires
	NoteRemoved  = "removed"   // names the first files that a script has removed; AttemptFiles.Removed has all
)

// wording is how to recognise a message that was stored or sent without its code.
type wording struct{ code, start, contains string }

// wordings are searched in their order. Old logs are replayed with them, so what they match must never change.
type wordings []wording

var noteWordings = wordings{
	{code: NoteInput, start: InputNotePrefix},
	{code: NoteDoubt, start: DoubtNotePrefix},
	{code: NoteUsedSite, start: ids.OwnNote},
	{code: NoteUnits, start: UnitsNotePrefix},
	{code: NoteRemoved, start: RemovedNotePrefix},
}

func failureWordings(site string) wordings {
	return wordings{
		{code: FailureInputTooLarge, start: AboutInput, contains: TooLargeHere},
		{code: FailureInput, start: AboutInput},
		{code: FailureJobSize, start: AboutSize},
		{code: FailureSoftware, start: SoftwareFailure(site)},
		{code: FailureMemory, start: MemoryPrefix},
		{code: FailureRunLimit, start: RunLimitPrefix},
		{code: FailureEarlyStop, start: EarlyStop},
	}
}

func (w wording) matches(text string) bool {
	return strings.HasPrefix(text, w.start) && strings.Contains(text, w.contains)
}

// codeOf derives the code from a text that has none. It returns "" for other texts.
func (all wordings) codeOf(text string) string {
	for _, w := range all {
		if w.matches(text) {
			return w.code
		}
	}
	return ""
}

// find returns the wording of a code. An unknown code has the zero wording.
func (all wordings) find(code string) wording {
	for _, w := range all {
		if w.code == code {
			return w
		}
	}
	return wording{}
}

// KnownFailureCode returns code, or "" if this program does not know it.
func KnownFailureCode(code string) string { return failureWordings("").find(code).code }

// KnownNoteCode returns code, or "" if this program does not know it.
func KnownNoteCode(code string) string { return noteWordings.find(code).code }

// FailureCode returns the code by which to treat a failure. If the failure has no known code, its message decides. The
// name of the site is needed only to recognise FailureSoftware.
func FailureCode(code, message, site string) string {
	if KnownFailureCode(code) != "" {
		return code
	}
	return failureWordings(site).codeOf(message)
}

// Note is a note with its code, which may be empty. The protocols and the log have the texts and the codes in two lists,
// because the list of texts is released.
type Note struct{ Code, Text string }

// Is reports whether the code or the text puts a note in a category. So no code can make a private note public.
func (n Note) Is(code string) bool { return n.Code == code || noteWordings.codeOf(n.Text) == code }

// Notes are the notes of a job or an attempt.
type Notes []Note

// JoinNotes pairs texts with their codes. The list of codes may be missing or have another length.
func JoinNotes(texts, codes []string) Notes {
	notes := make(Notes, len(texts))
	for i, text := range texts {
		notes[i].Text = text
		if i < len(codes) {
			notes[i].Code = codes[i]
		}
	}
	return notes
}

// Texts returns the texts of the notes.
func (notes Notes) Texts() (texts []string) {
	for _, n := range notes {
		texts = append(texts, n.Text)
	}
	return texts
}

// Codes returns one code for each note, or nil if no note has a code.
func (notes Notes) Codes() (codes []string) {
	if !slices.ContainsFunc(notes, func(n Note) bool { return n.Code != "" }) {
		return nil
	}

	for _, n := range notes {
		codes = append(codes, n.Code)
	}
	return codes
}

// Has reports whether any note is in a category.
func (notes Notes) Has(code string) bool {
	return slices.ContainsFunc(notes, func(n Note) bool { return n.Is(code) })
}

// Without returns a copy that lacks the notes in a category.
func (notes Notes) Without(code string) Notes {
	return slices.DeleteFunc(slices.Clone(notes), func(n Note) bool { return n.Is(code) })
}

// CodedNotes returns the notes with their codes.
func (f *Facts) CodedNotes() Notes { return JoinNotes(f.Notes, f.NoteCodes) }

// SetNotes replaces the notes and their codes.
func (f *Facts) SetNotes(notes Notes) {
	f.Notes = notes.Texts()
	f.NoteCodes = notes.Codes()
}
