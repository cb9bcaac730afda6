package main

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"time"
)

// systemZoneFile has the time zone of a Unix system, unless TZ names another.
const systemZoneFile = "/etc/localtime"

// utcRule matches the values of TZ that mean UTC even without a time zone database.
var utcRule = regexp.MustCompile(`^(Etc/)?(UTC|GMT)$|^[A-Za-z]{3,}[+-]?0+(:00){0,2}$`)

// timeZoneWarning returns why local times are not those that the user has asked for, or "". Go falls back
// to UTC without a word. On Windows, it uses the system's setting, which always loads.
func (e environment) timeZoneWarning() string {
	if runtime.GOOS == "windows" {
		return ""
	}
	const text = "cannot load the time zone %s, so all local times are in UTC: set TZ to a name like Europe/Berlin, and install the package tzdata if it is missing"
	name := strings.TrimPrefix(e.get("TZ"), ":")
	if name != "" && !canLoadZone(name) {
		return fmt.Sprintf(text, fmt.Sprintf("TZ=%.80q", name))
	}
	_, isSet := os.LookupEnv("TZ") // An empty value means UTC.
	if _, err := os.Lstat(systemZoneFile); name == "" && !isSet && err == nil && !canLoadZone(systemZoneFile) {
		return fmt.Sprintf(text, "in "+systemZoneFile)
	}
	return ""
}

// canLoadZone reports whether Go understands a zone's name, or the absolute path of its file.
func canLoadZone(name string) bool {
	if strings.HasPrefix(name, "/") {
		info, err := os.Stat(name)
		if err != nil || !info.Mode().IsRegular() || info.Size() > mib {
			return false
		}
		data, _ := os.ReadFile(name) // Without data, the next call fails.
		_, err = time.LoadLocationFromTZData(name, data)
		return err == nil
	}
	if utcRule.MatchString(name) {
		return true
	}
	_, err := time.LoadLocation(name)
	return err == nil && name != "Local"
}
