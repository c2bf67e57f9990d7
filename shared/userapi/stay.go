package userapi

import "time"

// Stay describes a result of which only its site has a copy. A download makes the site send it.
type Stay struct {
	Site  string    `json:"site"`
	Until time.Time `json:"until"` // then the site deletes it
	State string    `json:"state"` // kept, on-its-way, lost or expired
	Text  string    `json:"text"`  // for people; it continues a sentence that begins with the name of the result
}

// States of a Stay.
const (
	StayKept    = "kept"
	StayLost    = "lost"
	StayExpired = "expired"
	// CodeOnItsWay is also the code of the Problem with which a download is answered until the result has arrived.
	CodeOnItsWay = "on-its-way"
)
