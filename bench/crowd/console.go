package main

import (
	"context"
	"fmt"
	"runtime"
	"time"
)

const consoleLoads = 5

// awaitFirstPage returns the milliseconds from the start of the navigation until rows and the total have been drawn,
// and those of the first API call.
const awaitFirstPage = `async (clients) => {
	const frame = () => new Promise(requestAnimationFrame);
	const total = () => Number(document.getElementById("connections-total").textContent.replaceAll(",", ""));
	while (!(document.querySelector("#rows td") && total() >= clients)) await frame();
	await frame();
	const call = performance.getEntriesByType("resource").find(({ name }) => name.includes("/api/"));
	return { page: performance.now(), call: call.duration };
}`

// measureConsole reports how soon the console shows the crowd, and what an open console costs the servers.
func measureConsole(ctx context.Context, c *crowd) error {
	runtime.GC()
	time.Sleep(settleTime)
	without := c.site.load(*idleTime)
	browser := new(page)
	defer func() { browser.close() }()
	for range consoleLoads {
		browser.close()
		browser = new(page) // with an empty cache
		if err := loadConsole(ctx, c, browser); err != nil {
			return err
		}
	}
	with := c.site.load(*idleTime)
	fmt.Printf("  idle: %.1f%% of a core, and %.1f%% with an open console\n", 100*without, 100*with)
	return nil
}

func loadConsole(ctx context.Context, c *crowd, browser *page) error {
	tab, err := browser.startBrowser(ctx)
	if err != nil {
		return err
	}
	time.Sleep(3 * time.Second) // Chromium's own start is not measured
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := tab.Open(ctx, "http://"+c.site.addresses[0]+"/console/"); err != nil {
		return err
	}
	var elapsed struct{ Page, Call float64 }
	if err := tab.Call(ctx, "("+awaitFirstPage+")", &elapsed, c.clients); err != nil {
		return err
	}
	fmt.Printf("  first page: %.0f ms, of which %.0f ms for the list\n", elapsed.Page, elapsed.Call)
	return nil
}
