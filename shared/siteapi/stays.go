package siteapi

// StaysPath is where an agent compares the results that it keeps with the records of the coordinators:
// POST StaysRequest -> StaysResponse. Like a poll, the request waits for news.
//
// The agent sends a result like the outputs of an attempt, with SendStay.Upload as the epoch, and with the SHA-256 of
// each file as its path. The seal ends that; there is no manifest and no commit.
const StaysPath = "/sites/v1/stays"

// StayChangesPath is like StaysPath, but compares only the results of StaysRequest.Jobs.
// What changes by time alone is found only at StaysPath, so the agent sends the whole list once in MaxPollWait.
const StayChangesPath = StaysPath + "/changes"

// StayCursor shows which changes of its records a node has compared. It is valid only at that node.
type StayCursor struct {
	Source string `json:"source"`
	Number int    `json:"number"`
}

// MaxStays is how many results one site keeps.
const MaxStays = 10_000

// StayRef identifies a result that stays at a site.
type StayRef struct {
	Job    string `json:"job"`
	Epoch  uint64 `json:"epoch"`
	Output string `json:"output"`
}

// StayInfo is the state of a result at its site.
type StayInfo struct {
	StayRef `json:"result"`
	Open    bool `json:"open,omitempty"`    // its attempt is in the journal, so it may not be committed yet
	Due     bool `json:"due,omitempty"`     // its time is over by the site's clock
	Damaged bool `json:"damaged,omitempty"` // a file is missing or has changed
	Sending bool `json:"sending,omitempty"`
}

// StaysRequest lists all results that a site keeps.
type StaysRequest struct {
	Stays   []StayInfo `json:"stays"`
	Missing []StayRef  `json:"missing,omitempty"` // those of StaysResponse.Check that the site does not have
	Wait    int        `json:"wait"`              // as in PollRequest

	// Only for StayChangesPath.
	Since *StayCursor `json:"since,omitempty"` // Next of the last answer
	Jobs  []string    `json:"jobs,omitempty"`  // Stays has all results of these jobs, and no others
}

// StaysResponse lists what the agent has to do with results.
type StaysResponse struct {
	Send   []SendStay `json:"send,omitempty"`
	Remove []StayRef  `json:"remove,omitempty"`
	// Check has results about which the request may be out of date. The agent answers with a new request.
	Check []StayRef `json:"check,omitempty"`
	// Changed has jobs whose records have changed, and that the request does not cover. The next request lists them.
	Changed []string `json:"changed,omitempty"`
	// Next is nil if the next request must list all results.
	Next *StayCursor `json:"next,omitempty"`
}

// SendStay is a result that the site is to send.
type SendStay struct {
	StayRef `json:"result"`
	Upload  uint64 `json:"upload"`
}
