package certlife

import (
	"crypto/x509"
	"testing"
	"time"
)

func TestWarningSuitsTheLifeOfEachCertificate(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(1_800_000_000, 0)
	cert := func(name, issuer string, life, left time.Duration) *x509.Certificate {
		return &x509.Certificate{RawSubject: []byte(name), RawIssuer: []byte(issuer), NotBefore: now.Add(left - life), NotAfter: now.Add(left)}
	}
	own := func(life, left time.Duration) *x509.Certificate { return cert("own", "ca", life, left) }
	ca := func(left time.Duration) *x509.Certificate { return cert("ca", "root", 1000*day, left) }
	type chain = []*x509.Certificate
	for name, c := range map[string]struct {
		chain chain
		code  string
		left  time.Duration
	}{
		"a year, with 31 days left":                    {chain{own(365*day, 31*day)}, "", 31 * day},
		"a year, with 29 days left":                    {chain{own(365*day, 29*day)}, CodeExpiring, 29 * day},
		"90 days, at the renewal":                      {chain{own(90*day, 29*day)}, "", 29 * day},
		"six days, at the renewal":                     {chain{own(6*day, 2*day)}, "", 2 * day},
		"six days, not renewed":                        {chain{own(6*day, day)}, CodeExpiring, day},
		"an hour, not renewed":                         {chain{own(time.Hour, time.Minute)}, CodeExpiring, time.Minute},
		"expired":                                      {chain{own(day, -time.Second), ca(-day)}, CodeExpired, -day},
		"the issuer ends first":                        {chain{own(365*day, 300*day), ca(day)}, CodeExpiring, day},
		"the issuer has expired":                       {chain{own(365*day, 300*day), ca(-day)}, CodeExpiring, -day},
		"the issuer has a successor":                   {chain{own(365*day, 300*day), ca(-day), ca(900 * day)}, "", 300 * day},
		"not valid yet":                                {chain{own(day, day+time.Second)}, CodeNotYetValid, day + time.Second},
		"valid from this moment":                       {chain{own(day, day)}, "", day},
		"the issuer is not valid yet":                  {chain{own(365*day, 300*day), ca(1001 * day)}, CodeExpiring, 300 * day},
		"only the issuer's successor is not valid yet": {chain{own(365*day, 300*day), ca(1001 * day), ca(5 * day)}, "", 300 * day},
		"a stray certificate":                          {chain{own(365*day, 300*day), cert("other", "root", day, -day)}, "", 300 * day},
		"issuers in a circle":                          {chain{own(365*day, 300*day), ca(200 * day), cert("root", "ca", 900*day, 100*day)}, "", 100 * day},
	} {
		if got, left := Check(c.chain, now), End(c.chain).Sub(now); got.Code != c.code || left != c.left {
			t.Errorf("%s: got %+v and an end after %v", name, got, left)
		}
	}
}
