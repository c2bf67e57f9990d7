package notify

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/wneessen/go-mail"

	"consort/shared/lazyregexp"
)

var (
	// errUnknownAddress means that a mail can never be sent.
	errUnknownAddress = errors.New("the mail server does not know the address")
	// errPolicy means that an operator can correct the cause, so the mail waits.
	errPolicy = errors.New("the mail server's policy rejects the email; check [mail], and that the server lets " +
		"this coordinator send emails")
)

// enhancedStatus matches the status of RFC 3463 after the number of an answer. The library returns this status only if
// the server announces it, which not all do that send it.
var enhancedStatus = lazyregexp.New(`\b5\d\d[ -]"?(5\.\d{1,3}\.\d{1,3})\b`)

// unknownAddress has the statuses about the recipient's address. Others of 5.1 can be about the sender's address.
var unknownAddress = []string{"5.1.1", "5.1.2", "5.1.3", "5.1.4", "5.1.6", "5.1.10"}

// explainRefusal adds errUnknownAddress or errPolicy to an error of sendMail. The number 550 alone can mean both
// (RFC 5321, section 4.2.3), so an answer without an enhanced status gets neither.
func explainRefusal(err error) error {
	var refused *mail.SendError
	if !errors.As(err, &refused) {
		return err
	}
	switch status := statusIn(refused.Error()); {
	case refused.Reason == mail.ErrSMTPRcptTo && slices.Contains(unknownAddress, status):
		return fmt.Errorf("%w: %w", errUnknownAddress, err)
	case strings.HasPrefix(status, "5.7."):
		return fmt.Errorf("%w: %w", errPolicy, err)
	}
	return err
}

// statusIn returns the enhanced status of a permanent refusal, or "".
func statusIn(answer string) string {
	if found := enhancedStatus.FindStringSubmatch(answer); found != nil {
		return found[1]
	}
	return ""
}
