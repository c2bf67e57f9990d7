package uws

import (
	"math"
	"strconv"
	"time"

	"consort/shared/progress"
	"consort/shared/xmltext"
)

// Namespaces and media types of the documents.
const (
	Namespace     = "http://www.ivoa.net/xml/UWS/v1.0" // stays v1.0 in UWS 1.1
	InfoNamespace = "https://w3id.org/consort/prov#"   // of the elements in jobInfo
	ContentType   = "text/xml; charset=utf-8"          // of XML documents
	PlainTextType = "text/plain; charset=utf-8"        // of single values, such as phase and destruction
)

const (
	xlinkNamespace = "http://www.w3.org/1999/xlink"
	xsiNamespace   = "http://www.w3.org/2001/XMLSchema-instance"
)

// Job is the content of a job document (UWS 1.1, section 2.2.2). A zero time is written as xsi:nil.
type Job struct {
	ID                string
	RunID             string // the job's label; omitted if empty
	OwnerID           string // empty: anonymous, xsi:nil
	Phase             Phase
	Quote             time.Time // expected end; zero: unknown
	CreationTime      time.Time // required
	StartTime         time.Time // zero: not started
	EndTime           time.Time // zero: not ended
	ExecutionDuration int32     // run limit in seconds; 0: no limit
	Destruction       time.Time // zero: never
	Parameters        []Parameter
	Results           []Result
	Error             *ErrorSummary // nil: no error
	Info              *JobInfo      // nil: no jobInfo
}

// JobRef is one entry of a job list.
type JobRef struct {
	ID           string
	Href         string // absolute URL of the job
	Phase        Phase
	RunID        string    // omitted if empty
	OwnerID      string    // empty: anonymous, xsi:nil
	CreationTime time.Time // omitted if zero
}

// Parameter is one parameter of a job.
type Parameter struct {
	ID          string
	Value       string // the value, or its URL with ByReference
	ByReference bool   // must be set if the value is not LegalXML
	IsPost      bool   // the value is the whole body of the POST request that created the job
}

// Result refers to one result of a job.
type Result struct {
	ID       string
	Href     string // absolute URL
	MimeType string // omitted if empty
	Size     int64  // bytes; omitted if negative
	More     []Extra
}

// Extra is an attribute or element without a namespace that UWS does not define. Its name must be valid in XML.
type Extra struct{ Name, Value string }

// ErrorType is the type of an error: whether it can help to run the same job again.
type ErrorType string

// The error types of UWS 1.1.
const (
	Transient ErrorType = "transient"
	Fatal     ErrorType = "fatal"
)

// ErrorSummary is the reason why a job failed.
type ErrorSummary struct {
	Type      ErrorType // values other than Transient are written as fatal
	HasDetail bool      // {job}/error has more information
	Message   string
}

// JobInfo has information that UWS does not define. It is written as elements of InfoNamespace in jobInfo. Zero fields
// are omitted.
type JobInfo struct {
	First []Extra // elements before all others

	Definition           string    // name@version
	Site                 string    // of the current or last attempt
	Epoch                uint64    // number of that attempt, from 1
	Attempt              string    // state of that attempt: leased, staging, submitted …
	Reason               string    // why the job is in its phase, for people
	SiteUnreachableSince time.Time // set while the site does not answer
	ResultsIncomplete    bool      // the job failed or was stopped; some results are missing
	Notes                []string  // what the site left out, renamed, cut or ended

	Progress progress.Report // that the code reports while it runs

	Sweep, Row           string // id of the sweep that has made the job, and the name of its row
	Replaces, ReplacedBy string // the job in whose place it was created, and the job that has taken its place
}

// LegalXML reports whether XML allows all characters of a parameter's value. Other values must be written with
// ByReference (UWS 1.1, section 2.1.11), because documents would have U+FFFD instead of illegal characters.
func LegalXML(value string) bool { return xmltext.Legal(value) }

// FormatTime returns t in UTC as YYYY-MM-DDThh:mm:ss.ffffffZ. It always writes six digits, so that texts and times have
// the same order, and a client can use the text for AFTER. The year of t must be from 1 to 9999.
func FormatTime(t time.Time) string { return string(AppendTime(nil, t)) }

// AppendTime appends FormatTime(t) to dst.
func AppendTime(dst []byte, t time.Time) []byte {
	dst = t.UTC().AppendFormat(dst, time.RFC3339) // several times as fast as a layout with microseconds
	point := len(dst) - len("Z")
	dst = strconv.AppendInt(dst[:point], int64(1e6+t.Nanosecond()/1e3), 10)
	dst[point] = '.' // in place of the 1 that keeps the zeros
	return append(dst, 'Z')
}

// Seconds converts d to an executionDuration: whole seconds, rounded up. It returns 0 (no limit) for d <= 0, and at
// most the maximum of xs:int.
func Seconds(d time.Duration) int32 {
	if d <= 0 {
		return 0
	}
	s := (d-1)/time.Second + 1
	return int32(min(s, math.MaxInt32))
}
