/** Every page with live data, and its heading. A plan's page needs a plan: `plans.spec.ts` checks it. */
export const PAGES: [path: string, heading: RegExp][] = [
  ["/", /Fleet/],
  ["/clusters/demo", /demo/],
  ["/clusters/demo?member=node-2", /demo/],
  ["/clusters/demo/readiness", /Readiness of demo/],
  ["/hosts", /Hosts/],
  ["/hosts/127.0.0.1", /127\.0\.0\.1/],
  ["/issues", /Issues/],
  ["/changes", /Changes/],
  ["/snapshots", /Snapshots/],
  ["/activity", /Activity/],
  ["/audit", /Audit/],
  ["/audit/1", /Audit entry/],
  ["/access", /Access/],
  ["/access?section=people", /Access/],
  ["/access?section=tokens", /Access/],
  ["/access?section=sessions", /Access/],
];

/** Pages with a form and no live data. Those that need a link or a request are checked by their journeys. */
export const FORMS = ["/access/passkeys", "/access/erase", "/device", "/audit/acknowledge", "/clusters/demo/recovery"];
