package page

import (
	"net/http"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
)

// Conflict returns the error for a form that would replace or undo what somebody else has stored.
func Conflict(message string) error {
	return &httperror.Error{Status: http.StatusConflict, Code: "conflict", Message: message}
}

// Unchanged is for a button that removes or replaces a whole thing. It fails unless current, a text that describes the
// thing, is still the one that the page had in {{was NAME TEXT}}.
func (e *Edit) Unchanged(name, current string) error {
	if plain(e.form.Values[wasPrefix+name]...) == plain(current) {
		return nil
	}
	return Conflict("nothing was done, because this was changed meanwhile; check what the page shows now")
}

// IsRefilled reports whether a page is being shown again for a form that was not carried out.
func IsRefilled(c *fiber.Ctx) bool {
	r, _ := c.Locals(refillKey{}).(*Refill)
	return r != nil
}
