package userapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// CreateJob is the body of POST /api/v1/jobs.
type CreateJob struct {
	Definition string `json:"definition"` // name, or name@version
	ChangeJob
	Run bool `json:"run,omitempty"` // start the job at once; otherwise it is a draft in the phase PENDING
	// With reuse, the job gets the results of an earlier one that did the same, if there is one. It needs run.
	Reuse bool `json:"reuse,omitempty"`
}

// ChangeJob is the body of PATCH /api/v1/jobs/{id}.
type ChangeJob struct {
	// Parameters, inputs and resources, such as resource_cores. An input is a URL, an identifier, consort:JOB/RESULT or
	// sweep:NAME/RESULT.
	Values Fields `json:"values,omitempty"`
	// RUNID (the label), EXECUTIONDURATION (seconds), DESTRUCTION, NOTIFY, PRIORITY, RUNSITE, AVOIDSITE,
	// RESOURCE_AFTER and RESOURCE_MORE_MEMORY.
	Settings Fields `json:"settings,omitempty"`
	// Without allowRetracted, a retracted input is refused.
	AllowRetracted bool `json:"allowRetracted,omitempty"`
}

// RepeatJob is the body of POST /api/v1/jobs/{id}/repeat. The new job has the values and settings of the old one,
// except those given here. With null, it has the default.
type RepeatJob struct {
	Definition string `json:"definition,omitempty"` // name, or name@version; default: the version of the old job
	ChangeJob
	Run   bool `json:"run,omitempty"`   // as in CreateJob
	Reuse bool `json:"reuse,omitempty"` // as in CreateJob
}

// RequestPart is the name of the part that has the JSON, in a multipart request with files for a job.
const RequestPart = "request"

// SavedJob is a job after it was created or changed.
type SavedJob struct {
	Job
	Warnings []string `json:"warnings,omitempty"` // about values that look wrong, or that a repetition left out
	Earlier  string   `json:"earlier,omitempty"`  // id of a completed job that did the same
}

// Fields has values by their names. A value is a string, a number, true or false; several values are an array. An
// array in this array is one value of a parameter that has an arraysize. Numbers keep all their digits.
type Fields map[string][]string

// UnmarshalJSON reads an object. For null, a name has no values. A name that is repeated gets all its values, so that
// none is lost in silence.
func (f *Fields) UnmarshalJSON(data []byte) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if first, err := d.Token(); err != nil || first == nil {
		return err
	} else if first != json.Delim('{') {
		return FieldError(`values and settings must be objects, such as {"NAME": 1}`)
	}
	if *f == nil {
		*f = Fields{}
	}
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return err
		}
		var given any
		if err := d.Decode(&given); err != nil {
			return err
		}
		name, _ := key.(string) // the decoder has checked that
		texts, ok := fieldTexts(given, 0)
		if !ok {
			return FieldError(fmt.Sprintf("%.64q must be a string, a number, true, false, or an array of these", name))
		}
		(*f)[name] = append((*f)[name], texts...)
	}
	return nil
}

// FieldError is why JSON cannot be read as Fields, in words for users.
type FieldError string

func (e FieldError) Error() string { return string(e) }

// fieldTexts returns the values of a decoded field. depth is the number of arrays around it.
func fieldTexts(given any, depth int) (texts []string, ok bool) {
	switch v := given.(type) {
	case nil:
		return nil, depth == 0
	case string, json.Number, bool:
		return []string{fmt.Sprint(v)}, true
	case []any:
		if depth > 1 || depth == 1 && len(v) == 0 {
			return nil, false
		}
		for _, item := range v {
			more, ok := fieldTexts(item, depth+1)
			if !ok {
				return nil, false
			}
			texts = append(texts, more...)
		}
		if depth > 0 {
			texts = []string{strings.Join(texts, " ")}
		}
		return texts, true
	}
	return nil, false
}

// Texts are values, each as one value of Fields. null is an empty text.
type Texts []string

// UnmarshalJSON reads an array.
func (t *Texts) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, (*[]string)(t)) == nil { // large tables have only strings
		return nil
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	var items []any
	if d.Decode(&items) != nil {
		return errTexts
	}
	*t = make(Texts, len(items))
	for i, item := range items {
		if texts, ok := fieldTexts(item, 1); ok {
			(*t)[i] = texts[0]
		} else if item != nil {
			return errTexts
		}
	}
	return nil
}

const errTexts FieldError = "varied values and table cells must be arrays of strings, numbers, true or false: " +
	"give the values that vary as a list such as [1, 2], and each row of a table as a list of its cells"

// FieldProblem is what is wrong with one parameter, input or resource.
type FieldProblem struct {
	Name    string `json:"name"`
	Message string `json:"message"`
}

// Event is the data of a server-sent event of GET /api/v1/events. It has the present state of a job or a sweep.
type Event struct {
	Type    string   `json:"type"`              // job, sweep, or gone: it was deleted, or you may no longer read it
	ID      string   `json:"id"`                // of the job or sweep
	Version uint64   `json:"version,omitempty"` // of the job or sweep; it increases with each change
	Job     *Summary `json:"job,omitempty"`
	Sweep   *Sweep   `json:"sweep,omitempty"`
}
