package httpguard

import (
	"errors"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

var defaultPorts = map[string]uint64{"http": 80, "https": 443}

// isNoOrigin has the schemes that no page sends as its origin. A page from a file or a data URL sends null.
var isNoOrigin = map[string]bool{"": true, "blob": true, "data": true, "file": true, "ftp": true, "ws": true, "wss": true}

var originHost = regexp.MustCompile(`^[a-z0-9_-]+(\.[a-z0-9_-]+)*\.?$`)

// ParseOrigin returns a web origin as browsers write it in the header Origin: in lower case, without
// a default port and without a final slash. Desktop applications and browser extensions have schemes of
// their own, as in tauri://localhost. The errors do not repeat the text, which may have a password.
func ParseOrigin(text string) (string, error) {
	switch {
	case strings.Contains(text, "*"):
		return "", errors.New("want each origin by its name, like https://app.example.org, and no wildcard")
	case strings.EqualFold(text, "null"):
		return "", errors.New("want an origin like http://localhost:3000 instead of null, which any web site can claim")
	}
	u, err := url.Parse(strings.ToLower(text))
	if err != nil || isNoOrigin[u.Scheme] || u.Host == "" {
		return "", errors.New("want an origin like https://app.example.org or http://localhost:3000, or that of an application, like tauri://localhost")
	}
	if u.User != nil || strings.TrimSuffix(u.Path, "/") != "" || strings.ContainsAny(text, "?#") {
		return "", errors.New("want only the scheme, host and port of an origin, like https://app.example.org:8443")
	}
	host := u.Hostname()
	isBundle := defaultPorts[u.Scheme] == 0 && host == "." // many applications on Electron have the origin app://.
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is6() && ip.Zone() == "" {
		host = "[" + ip.String() + "]"
	} else if !isBundle && !originHost.MatchString(host) {
		return "", errors.New("want an origin whose host is an IP address or a name in ASCII (xn--… for other letters)")
	}
	origin := u.Scheme + "://" + host
	if u.Port() == "" {
		return origin, nil
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	if err != nil || port == 0 {
		return "", errors.New("want an origin with a port from 1 to 65535")
	}
	if port == defaultPorts[u.Scheme] {
		return origin, nil
	}
	return origin + ":" + strconv.FormatUint(port, 10), nil
}
