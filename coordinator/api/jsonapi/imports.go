package jsonapi

import (
	"fmt"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/shared/userapi"
)

func (h *Handlers) importRoutes() []*route.Route {
	batch := fmt.Sprintf("For operators. A request has at most %d entries, and is safe to repeat.", userapi.MaxImportBatch)
	return []*route.Route{
		route.New("GET /imports/accounts", "listImportedAccounts", h.listImportedAccounts,
			"List the users and tokens that imports have added").Note("For operators.").Gives(userapi.EarlierImports{}),
		route.New("POST /imports/applications", "importApplication", h.importApplication,
			"Import an application's token from another system").Note("For operators. Repeating the request " +
			"updates the application's list of codes.").
			Takes(userapi.ImportedApplication{}).Gives(userapi.ImportOutcome{}),
		route.New("POST /imports/users", "importUsers", h.importUsers, "Import accounts from another system").
			Note(batch).Takes(userapi.UserImport{}).Gives(userapi.ImportOutcomes{}),
		route.New("POST /imports/jobs/check", "checkImportedJobs", h.checkImportedJobs,
			"Preview the import of some jobs").Note(batch).
			Takes(userapi.ImportCheck{}).Gives(userapi.ImportOutcomes{}),
		route.New("POST /imports/files/check", "checkImportedFiles", h.checkImportedFiles,
			"Ask which files an import must upload").Note(batch).Takes(userapi.FileHashes{}).Gives(userapi.FileHashes{}),
		route.New("POST /imports/files", "importFiles", h.importFiles, "Upload the files of jobs before importing them").
			Note("For operators. The body is a tar archive. Its file names are ignored.").
			TakesFiles(route.OneFile).GivesNothing(),
		route.New("POST /imports/jobs", "importJobs", h.importJobs, "Import jobs from another system").
			Note(batch).Takes(userapi.JobImport{}).Gives(userapi.ImportOutcomes{}),
	}
}

// readImport reads the JSON of a request, which can be large, if its sender may import.
func (h *Handlers) readImport(c *fiber.Ctx, into any) error {
	if err := h.Imports.Allow(request.Context(c), request.Principal(c)); err != nil {
		return err
	}
	return request.JSON(c, userapi.MaxImportBytes, into)
}

func sendOutcomes(c *fiber.Ctx, outcomes []userapi.ImportOutcome, err error) error {
	if err != nil {
		return err
	}
	return c.JSON(userapi.ImportOutcomes{Outcomes: outcomes})
}

func (h *Handlers) listImportedAccounts(c *fiber.Ctx) error {
	list, err := h.Accounts.EarlierImports(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	return c.JSON(list)
}

func (h *Handlers) importApplication(c *fiber.Ctx) error {
	var r userapi.ImportedApplication
	if err := h.readImport(c, &r); err != nil {
		return err
	}
	outcome, err := h.Imports.ImportApplication(request.Context(c), request.Principal(c), r)
	if err != nil {
		return err
	}
	return c.JSON(outcome)
}

func (h *Handlers) importUsers(c *fiber.Ctx) error {
	var r userapi.UserImport
	if err := h.readImport(c, &r); err != nil {
		return err
	}
	outcomes, err := h.Imports.ImportUsers(request.Context(c), request.Principal(c), r.Source, r.Users)
	return sendOutcomes(c, outcomes, err)
}

func (h *Handlers) checkImportedJobs(c *fiber.Ctx) error {
	var r userapi.ImportCheck
	if err := h.readImport(c, &r); err != nil {
		return err
	}
	outcomes, err := h.Imports.CheckJobs(request.Context(c), request.Principal(c), r)
	return sendOutcomes(c, outcomes, err)
}

func (h *Handlers) importJobs(c *fiber.Ctx) error {
	var r userapi.JobImport
	if err := h.readImport(c, &r); err != nil {
		return err
	}
	outcomes, err := h.Imports.ImportJobs(request.Context(c), request.Principal(c), r.Source, r.Jobs)
	return sendOutcomes(c, outcomes, err)
}

func (h *Handlers) checkImportedFiles(c *fiber.Ctx) error {
	var r userapi.FileHashes
	if err := h.readImport(c, &r); err != nil {
		return err
	}
	missing, err := h.Imports.MissingFiles(request.Context(c), request.Principal(c), r.SHA256)
	if err != nil {
		return err
	}
	return c.JSON(userapi.FileHashes{SHA256: missing})
}

func (h *Handlers) importFiles(c *fiber.Ctx) error {
	ctx, p := request.Context(c), request.Principal(c)
	if err := h.Imports.Allow(ctx, p); err != nil {
		return err
	}
	body, err := request.FileBody(c, 0)
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Imports.StoreFiles(request.Context(c), p, body))
}
