// Debian's Chromium, one command a line on standard input and one answer a line on standard output.
const { createInterface } = require("node:readline");
const modules = process.argv[2];
const { chromium } = require(`${modules}/playwright-core`);
const axe = require(`${modules}/axe-core`).source;

let context, page, hosts;
const problems = [];

const commands = {
  // A new window at an address, with nothing left of the one before.
  async open({ url, width = 1100, scale = 1, scheme = "light", scripts = true }) {
    await context?.close();
    context = await browser.newContext({
      viewport: { width, height: 800 }, deviceScaleFactor: scale, colorScheme: scheme, javaScriptEnabled: scripts,
    });
    page = await context.newPage();
    hosts = new Set([new URL(url).host]);
    page.on("request", (request) => hosts.has(new URL(request.url()).host) || problems.push(`asked ${request.url()}`));
    page.setDefaultTimeout(120000);
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
    await page.goto(url, { waitUntil: "load" });
  },
  // Another address in the same window, with its cookies.
  async go({ url }) {
    hosts.add(new URL(url).host);
    await page.goto(url, { waitUntil: "load" });
  },
  url: async () => page.url(),
  reload: () => page.reload().then((answer) => answer.status()),
  // Waits until the page shows a text, without loading it again.
  see: ({ text }) => page.getByText(text).filter({ visible: true }).first().waitFor(),
  find: ({ on }) => page.locator(on).first().waitFor(),
  hidden: ({ on }) => page.locator(on).waitFor({ state: "hidden" }),
  text: ({ on }) => page.locator(on).first().textContent(),
  attribute: ({ on, name }) => page.locator(on).first().getAttribute(name),
  overflow: () => page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth),
  focus: ({ on }) => page.focus(on),
  click: ({ on }) => page.click(on).then(() => page.waitForLoadState()),
  fill: ({ on, text }) => page.fill(on, text),
  value: ({ on }) => page.inputValue(on),
  press: ({ key }) => page.waitForLoadState().then(() => page.keyboard.press(key)),
  async copied() {
    await context.grantPermissions(["clipboard-read", "clipboard-write"]);
    await page.click("text=Copy YAML");
    return page.evaluate(() => navigator.clipboard.readText());
  },
  // A headless window is never hidden, so the page is only told that it is.
  hide: ({ hidden }) => page.evaluate((value) => {
    Object.defineProperty(document, "hidden", { value, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
  }, hidden),
  // What axe finds, and whether the page is wider than its window. 320 x 256 is 1280 x 1024 at 400 % zoom.
  async check() {
    const [size, findings] = [page.viewportSize(), []];
    // The checks are not of the page, whose policy lets no other script in.
    await page.evaluate(`${axe}; null`);
    for (const [colorScheme, viewport] of [["dark", size], ["light", { width: 320, height: 256 }], ["light", size]]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(viewport);
      const where = `${page.url()} ${colorScheme} ${viewport.width}px`;
      const wide = await page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
      if (wide > 0) findings.push(`${where}: ${wide} pixels too wide`);
      const violations = await page.evaluate("axe.run({ resultTypes: ['violations'] }).then((all) => all.violations)");
      for (const { id, nodes } of violations) findings.push(`${where}: ${id}: ${nodes.map((node) => node.html).join(" ")}`);
    }
    return findings;
  },
  // The words that a line ends in, and the tables that need scrolling.
  cramped: () => page.evaluate(() => {
    const [found, range] = [[], document.createRange()];
    const texts = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
    for (let text; (text = texts.nextNode()); ) {
      for (const { 0: word, index } of text.data.matchAll(/[a-z0-9]+/gi)) {
        range.setStart(text, index);
        range.setEnd(text, index + word.length);
        if (new Set([...range.getClientRects()].map(({ top }) => Math.round(top))).size > 1) found.push(word);
      }
    }
    const scrolled = [...document.querySelectorAll(".scroll")].filter((box) => box.scrollWidth > box.clientWidth);
    return found.concat(scrolled.map((box) => `table: ${box.querySelector("tr").innerText}`));
  }),
  // The page down to the end of an element.
  async picture({ file, on }) {
    const { y, height } = await page.locator(on).boundingBox();
    const clip = { x: 0, y: 0, width: page.viewportSize().width, height: y + height + 14 };
    await page.screenshot({ path: file, fullPage: true, clip });
  },
  problems: async () => problems.splice(0),
};

let browser;
(async () => {
  browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args: ["--no-sandbox"] });
  for await (const line of createInterface({ input: process.stdin })) {
    const { command, ...words } = JSON.parse(line);
    const answer = await commands[command](words).then(
      (value) => ({ value: value ?? null }),
      async (error) => ({ error: error.message, text: await page?.locator("body").innerText().catch(() => "") }),
    );
    console.log(JSON.stringify(answer));
  }
  await browser.close();
})();
