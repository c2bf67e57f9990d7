// Package setting has the table of the settings of a job: what users choose for any job, whatever its code. The table
// gives each setting its field in UWS, its flag, and its place in the form. All interfaces read and write settings
// through it.
//
// Resources have limits in each definition, so their table is definition.ResourceKinds. Package coordinator/jobs checks
// the ranges of settings, and stores them.
package setting

import (
	"strconv"
	"time"

	"consort/shared/uws"
)

// Values are the settings of a request. nil means that a setting is not given.
//
// The hashes of stored idempotency keys contain the JSON of this type. So names, order and tags must stay, and a new
// field needs omitempty.
type Values struct {
	Label      *string
	RunLimit   *int64     // seconds; 0: none
	Destroy    *time.Time // destruction time
	Notify     *string    `json:",omitempty"` // mail or webhook when the job is done; empty: nothing
	Priority   *int32     `json:",omitempty"` // among the jobs of the owner; greater is earlier
	Sites      []string   `json:",omitempty"` // the job runs only at these sites, or at sites with these tags
	AvoidSites []string   `json:",omitempty"` // the job does not run at these
	MoreMemory *bool      `json:",omitempty"` // after a kill for memory, the job is tried again with more
	After      []string   `json:",omitempty"` // the job starts when all of these hold; see ParseAfter
}

// MaxLabel is the greatest number of characters in a label (DALI 1.1, RUNID).
const MaxLabel = 64

// Fields of UWS that other packages treat specially.
const (
	LabelField     = "RUNID"
	RunLimitField  = "EXECUTIONDURATION"
	DestroyField   = "DESTRUCTION"
	NotifyField    = "NOTIFY"
	PriorityField  = "PRIORITY"
	SiteField      = "RUNSITE"
	AvoidSiteField = "AVOIDSITE"

	// MoreMemoryField has the prefix of resources, so no published definition has a parameter of this name.
	MoreMemoryField = "RESOURCE_MORE_MEMORY"
	AfterField      = "RESOURCE_AFTER" // likewise
)

// Setting is a row of the table.
type Setting struct {
	Field string // in UWS, and in the form

	Flag   string // of the command line
	Alias  string // a second name of the flag
	Usage  string // help of the flag; the word in back quotes is the name of its value
	Switch bool   // the flag alone means true; another value follows after "="

	Title, About string // in the form
	Fallback     string // what the form shows in the empty field

	// Group joins settings that can contradict each other. If a user gives one of them, none of them is repeated.
	Group    string
	Personal bool // it is repeated only for the owner of the job
	Once     bool // a job that is run again does not get it

	access
	typed func(text string) ([]string, error) // converts what people type to values of Field; nil: they are the same
}

// All is the table. It has one row for each field of Values.
var All = []Setting{
	{
		Field: LabelField, Flag: "label", Alias: "run-id", Usage: "a `text` that helps you find the job later",
		Title: "Label", About: "Helps you find the job later. Several jobs can have the same label.",
		access: one(func(v *Values) **string { return &v.Label }, infallible(asIs), asIs),
	},
	{
		Field: RunLimitField, Flag: "duration",
		Usage: "time limit: the longest `time` that the code may run, such as 30m or 2h",
		Title: "Time limit", About: "The code is stopped after this time.",
		access: one(func(v *Values) **int64 { return &v.RunLimit }, parseRunLimit, formatWhole),
		typed:  typedRunLimit,
	},
	{
		Field: MoreMemoryField, Flag: "more-memory", Switch: true,
		Usage: "if the job runs out of memory, try again with twice as much; use =false to turn this off for a " +
			"code that enables it",
		Title: "More memory if needed", About: "If the job runs out of memory, it is tried again with twice as much.",
		access: one(func(v *Values) **bool { return &v.MoreMemory }, parseMoreMemory, strconv.FormatBool),
	},
	{
		Field: DestroyField, Flag: "destruction",
		Usage: "delete the job's files at this `time`, such as 2031-01-31, or earlier if the code sets a shorter limit",
		Title: "Keep files until", About: "A date, such as 2031-01-31. The files are deleted earlier if the code " +
			"sets a shorter limit.",
		Once:   true,
		access: one(func(v *Values) **time.Time { return &v.Destroy }, uws.ParseTime, formatTime),
		typed:  typedTime,
	},
	{
		Field: NotifyField, Flag: "notify", Usage: "`how` to notify you when the job is done: mail or webhook",
		Title:    "Notice",
		Personal: true,
		access:   one(func(v *Values) **string { return &v.Notify }, infallible(ParseNotify), asIs),
	},
	{
		Field: PriorityField, Flag: "priority",
		Usage: "-10 to 10: among your own jobs, those with a higher `number` start first",
		Title: "Priority", About: "-10 to 10. Among your own jobs, those with a higher number start first.",
		Fallback: "0",
		access:   one(func(v *Values) **int32 { return &v.Priority }, ParsePriority, formatWhole),
		typed:    typedPriority,
	},
	{
		Field: SiteField, Flag: "site",
		Usage: "run only at the site with this `name`, or at sites with this tag; repeatable",
		Title: "Only at", About: "Site names or tags.",
		Group:  "sites",
		access: list(func(v *Values) *[]string { return &v.Sites }),
		typed:  typedNames,
	},
	{
		Field: AvoidSiteField, Flag: "avoid-site", Usage: "do not run at the site with this `name`, or at sites " +
			"with this tag; repeatable",
		Title: "Not at", About: "Site names or tags.",
		Group:  "sites",
		access: list(func(v *Values) *[]string { return &v.AvoidSites }),
		typed:  typedNames,
	},
	{
		Field: AfterField, Flag: "after",
		Usage: "start when this `job` or sweep has completed; afterany:JOB and afternotok:JOB as in Slurm; repeatable",
		Title: "Start after", About: "Job ids or sweep names. These jobs must complete first.",
		Once:   true,
		access: list(func(v *Values) *[]string { return &v.After }),
		typed:  typedNames,
	},
}

// Find returns the setting with a field of UWS, or nil.
func Find(field string) *Setting {
	for i := range All {
		if All[i].Field == field {
			return &All[i]
		}
	}
	return nil
}

// Fields returns the fields of UWS of all settings.
func Fields() []string {
	names := make([]string, len(All))
	for i := range All {
		names[i] = All[i].Field
	}
	return names
}
