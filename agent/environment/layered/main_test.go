package layered

import (
	"testing"

	"consort/shared/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m).Run() }
