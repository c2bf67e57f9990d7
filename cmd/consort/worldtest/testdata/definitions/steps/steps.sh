#!/bin/sh
printf '1/10 reading\r\n4/10 fitting <b>\r\n5/' >>"$CONSORT_PROGRESS_FILE"
exec sleep 3600
