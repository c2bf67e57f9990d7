// Package response sends large answers, and protects the server from clients that read slowly:
//
//	file.go      stored files
//	document.go  documents that are complete in memory before they are sent
//	stream.go    documents that are made while they are sent
//	zip.go       results of jobs as a ZIP file
//	memory.go    the limit for the memory of all these answers
//	challenge.go the ways to log in
package response

import (
	"net/http"

	"github.com/gofiber/fiber/v2"
)

// SeeOther answers with 303 and an absolute location.
func SeeOther(c *fiber.Ctx, location string) error {
	c.Set(fiber.HeaderLocation, location)
	c.Status(http.StatusSeeOther)
	return nil
}
