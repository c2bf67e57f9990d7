package selection

import (
	"cmp"
	"maps"
	"slices"

	"consort/cmd/consort/cli/project"
)

// Reason says why a path is sent or left out.
type Reason int

// The reasons for sending a path.
const (
	InWorkingDir Reason = iota + 1 // or in a package that a step of a pipeline imports
	Parent                         // a directory above a named path, or an ignored one into which the script may write
	Created                        // a directory that exists only in the job

	Named
	With        // named by --with
	Matched     // named by a pattern in an argument
	OfRow       // only some rows get it
	OfStoredRow // the file of a row, which the stored sweep gives to all rows

	Tracked
	Produced
	Companion // the journal of a database, or the lock of a table
	Module
	Place // a directory among the extras
)

// The reasons for leaving a path out.
const (
	Excluded Reason = Place + 1 + iota // by --without
	Unneeded                           // nobody misses it in a job
	OwnRows
	NotInSweep // the stored sweep has no such file, or another version
	Refused    // by the server or a site
	Changing

	Ignored
	Untracked
	Hidden
	BadName
	Special
	Secret
	OfCommand
	Environment
	Home
	Snapshots
	Notebook
	InputsDir
	ResultsDir
	Log
	OtherRows
	MaybeProse
	Vanished
	PrivateModule
	Edited
	KeptBack
	SavedState
	TooMany
	TooLarge
)

// IsSent reports whether the job gets the path.
func (r Reason) IsSent() bool { return InWorkingDir <= r && r <= Place }

// IsNamed reports whether the command asks for the path, or for a directory above it.
func (r Reason) IsNamed() bool { return Named <= r && r <= OfStoredRow }

// IsExtra reports whether the path is sent although nobody has asked for it.
func (r Reason) IsExtra() bool { return Tracked <= r && r <= Place }

// Message returns the text that precedes the paths with this reason. It is empty if there is nothing to say.
func (r Reason) Message() string { return topics[r].Text }

const (
	because = "Not uploaded, because "
	addIt   = "; if the job needs it, add it with --with"
)

var topics = map[Reason]Topic{
	Ignored:     {Text: because + "git ignores it" + addIt},
	Untracked:   {Text: because + "it is above the working directory and not in git" + addIt},
	Hidden:      {Text: because + "it is hidden" + addIt},
	BadName:     {Text: because + "its name is not UTF-8, has control characters or is too long"},
	Special:     {Text: because + "it is a broken or circular symbolic link, a pipe or a device"},
	Secret:      {Text: because + "it contains your key or a token"},
	OfCommand:   {Text: because + "consort run itself reads or writes it; if the job needs it too, add it with --with"},
	Environment: {Text: because + "it is a local conda or virtual environment"},
	Home:        {Text: because + "a job's home directory can contain credentials" + addIt},
	Snapshots:   {Text: because + "it holds snapshots of a running job" + addIt},
	Notebook:    {Text: because + "a notebook changes whenever it is saved" + addIt},
	InputsDir:   {Text: because + "Consort puts the results of other jobs in this directory; move your files elsewhere"},
	ResultsDir:  {Text: because + "the results are saved there" + addIt},
	Log:         {Text: because + "a growing log file would count as a change to the sweep" + addIt},
	OtherRows:   {Text: because + "these are the results of another sweep; if the job needs them, add them with --with"},
	Vanished:    {Text: because + "it was removed meanwhile, or cannot be read"},
	MaybeProse: {Text: because + "this word in the shell command may not be a path; if it is a directory that the job " +
		"needs, write a / after its name"},

	PrivateModule: Urgent(because + "git ignores this module or it is behind a symbolic link" + addIt),
	Edited:        Urgent(because + "it has changed since a job produced it, and is not in git" + addIt),
	KeptBack: Urgent("Warning: these files are left out, because this script or a later step produced them; add them " +
		"with --with if the job needs them"),
	SavedState: Urgent("The rows start without these files, which match --checkpoint; if one of them is an input, add " +
		"it with --with"),
	Changing: Urgent("Warning: left out, because another program is writing these files"),
	TooMany:  Urgent("Warning: not uploaded, because the job would have too many files"),
	TooLarge: Urgent("Warning: these parts of the project are large, so they are uploaded only with --yes"),
}

// Topic is the text of a message that ends with a list of paths.
type Topic struct {
	Text     string
	IsUrgent bool // the job probably lacks an input, so the message is printed even with --quiet
}

// Urgent returns an urgent Topic.
func Urgent(text string) Topic { return Topic{text, true} }

// Notes has paths by what is said about them.
type Notes map[Topic][]string

// Add adds a path.
func (n Notes) Add(topic Topic, p string) { n[topic] = append(n[topic], p) }

// Print prints one line for each topic.
func (n Notes) Print(notef, warnf func(format string, args ...any)) {
	for _, topic := range slices.SortedFunc(maps.Keys(n), func(a, b Topic) int { return cmp.Compare(a.Text, b.Text) }) {
		show := notef
		if topic.IsUrgent {
			show = warnf
		}
		show("%s: %s", topic.Text, project.Some(slices.Compact(slices.Sorted(slices.Values(n[topic])))))
	}
}

// Notes returns the messages about the list. isUsedHere selects the hidden files that do their work on this machine.
func (l *List) Notes(isUsedHere func(p string) bool) Notes {
	notes := maps.Clone(l.remarks)
	for p, why := range l.leftOut {
		switch {
		case why.Message() == "", l.sent[p].Reason.IsNamed(), project.IsHidden(p) && isUsedHere(p):
		case why == TooMany || why == TooLarge:
			notes.Add(topics[why], group(p))
		default:
			notes.Add(topics[why], p)
		}
	}
	return notes
}

// IdlePatterns returns the patterns of --without that match no file.
func (l *List) IdlePatterns() []string {
	idle := slices.Clone(l.Without)
	for p, why := range l.leftOut {
		if why == Excluded {
			idle = slices.DeleteFunc(idle, func(pattern string) bool { return l.Excludes([]string{pattern}, p) })
		}
	}
	return idle
}
