package jsonapi

import (
	"encoding/hex"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/shared/userapi"
)

// beginLogin returns the address at which a user confirms the login of a program. Everybody may call it: it stores
// nothing, and the answer is worth nothing without a user who confirms it.
func (h *Handlers) beginLogin(c *fiber.Ctx) error {
	info := request.GetInfo(c)
	if !info.CanLogin {
		return c.JSON(userapi.LoginPage{})
	}
	var r userapi.BeginLogin
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	sum, err := hex.DecodeString(r.SHA256)
	if err != nil {
		return httperror.BadRequest("sha256 must be 64 hexadecimal digits")
	}
	signed, code, err := h.Accounts.SignProgramLogin(accounts.ProgramLogin{
		SHA256: sum, Machine: r.Machine, Scope: r.Scope, Days: r.Days,
	})
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.JSON(userapi.LoginPage{
		URL: request.Base(c) + "/login/program?request=" + signed, Code: code,
		Seconds: int(accounts.ProgramLoginLife / time.Second), Optional: info.Principal.Anonymous && info.IsAdmin,
	})
}

func (h *Handlers) disconnectUser(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Accounts.DisconnectOpenID(request.Context(c), request.Principal(c), name))
}
