/**
 * `barnabas debug bundle`: collects information for troubleshooting in one archive. Uses the broker's HTTP API if it responds. Reads the
 * data directory directly, so the command also works if the broker hangs or does not start. The archive contains no records and no secrets.
 */
import { NodeSettings } from "../../config/mod.ts";
import { type HttpApi, LOCAL_FLAG, openApi } from "../http/api.ts";
import { givenUrl } from "../http/url.ts";
import type { Context } from "../framework/context.ts";
import { listData } from "./data_listing.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed } from "../framework/exit.ts";
import { causeOf } from "../framework/errors.ts";
import { loadFor } from "../serve/serve_settings.ts";
import { type TarFile, tarOf } from "./tar.ts";
import { VERSION } from "../../version.ts";
import { counted } from "../../base/mod.ts";

/** Maximum number of characters of each HTTP response to include in the bundle. */
const ANSWER_CHARS_MAX = 8 * 1024 * 1024;
/** Maximum number of default file names to try. If all of them exist, the command fails. */
const NAMES_MAX = 100;

export const debugBundleCommand = command({
  name: "bundle",
  summary: "collect information for troubleshooting in one archive",
  details: "Contains version, settings without secrets, diagnosis, metrics, recent log lines, topics and groups, if the node responds,\n" +
    "and names and sizes of the files in the data directory. Contains no records. Also works when the node is down.\n" +
    "Settings and files are always those of this machine.",
  connects: true,
  timeout: "10s",
  json: "the archive's path, its files, and the information that is missing",
  flags: {
    "data": {
      type: "string",
      value: "DIRECTORY",
      help: "the data directory; default log.dirs of the settings, or ./data",
      completes: "directory",
    },
    "admin": {
      type: "string",
      value: "URL",
      help: 'URL of the HTTP admin API, or "none". Without a bootstrap address, default admin.listener of the settings',
    },
    "local": LOCAL_FLAG,
    "config": { type: "string", value: "FILE", help: "properties file of the broker", completes: "file" },
    "out": {
      type: "string",
      value: "FILE",
      help: "file name of the archive; default barnabas-debug-TIME[-N].tar.gz; existing files are not overwritten",
    },
    "wait": { type: "duration", default: "10s", help: "timeout for the disk" },
  },
  arguments: {},
  examples: [
    { command: "barnabas debug bundle", does: "for the broker on this machine, with data in ./data" },
    { command: "barnabas debug bundle --data /var/lib/barnabas --admin none --out fault.tar.gz", does: "for a broker that does not start" },
  ],
  async run(context, { flags }) {
    const { io, out } = context;
    const wallMs = io.clock.wall();
    const time = new Date(wallMs).toISOString().slice(0, 19);
    const name = `barnabas-debug-${time.replaceAll(/[-:]/g, "").replace("T", "-")}`;
    const problems: string[] = [];
    const texts = new Map<string, string>();

    const settings = await loadFor(context.host, { configFile: flags.config, settings: new Map(), installation: new Map(), problems: [] });
    const { adminListener, logDirs } = new NodeSettings(settings.loaded.given).values;
    const api = await chosenApi(context, flags, adminListener);
    const admin = api?.address ?? "none";
    const directory = flags.data ?? logDirs;
    if (api !== null) await askNode(api, texts, problems);
    const answered = texts.size > 0;
    const data = await listData(io, directory, flags.wait!);
    const { fileCount } = data;
    if (fileCount === 0 && !answered) {
      const where = admin === "none" ? "" : ` and nothing answers at "${admin}"`;
      throw new CommandFailed(`Cannot find a node: "${directory}" holds no data${where}; choose one with --data, --bootstrap or --admin`);
    }
    texts.set("data.json", json(data));
    texts.set("settings.json", json(withoutSecrets(settings)));
    texts.set(
      "bundle.json",
      json({ made: `${time}Z`, by: `barnabas ${VERSION}`, data: directory, admin, answered, problems }),
    );

    const pack = (folder: string) => {
      const files: TarFile[] = [...texts].map(([path, text]) => ({ name: `${folder}/${path}`, bytes: new TextEncoder().encode(text) }));
      return gzip(tarOf(files, Math.floor(wallMs / 1000)));
    };
    const { path, archive } = await writeArchive(context, flags.out, name, pack);
    for (const problem of problems) out.note(`Missing in the archive: ${problem}`);
    await out.result(
      { path, bytes: archive.length, files: [...texts.keys()], problems },
      () => `${path}: ${counted(texts.size, "file")}, ${counted(archive.length, "byte")}\n`,
    );
  },
});

/** Returns null if there is no node to ask. */
async function chosenApi(
  context: Context,
  flags: { admin: string | null; local: boolean },
  adminListener: string,
): Promise<HttpApi | null> {
  const hasAddress = (context.addresses.bootstrap ?? context.addresses.adminUrl) !== null;
  if ((flags.admin ?? (hasAddress ? null : adminListener)) === "none") return null;
  const url = flags.admin === null ? null : givenUrl(context, flags.admin, "--admin");
  return await openApi(context, { url, local: flags.local }, adminListener);
}

/**
 * Writes the archive to a new file. If the default name exists, appends -2, -3 and so on. The folder in the archive gets the same number,
 * so that two archives can be unpacked side by side.
 */
async function writeArchive(
  { host }: Context,
  explicitPath: string | null,
  name: string,
  pack: (folder: string) => Promise<Uint8Array>,
): Promise<{ readonly path: string; readonly archive: Uint8Array }> {
  for (let number = 1;; number++) {
    const folder = number === 1 ? name : `${name}-${number}`;
    const path = explicitPath ?? `${folder}.tar.gz`;
    const archive = await pack(folder);
    try {
      await host.writeNewFile(path, archive);
      return { path, archive };
    } catch (error) {
      const { code, message } = error as Error & { readonly code?: string };
      if (code === "EEXIST" && explicitPath === null && number < NAMES_MAX) continue;
      const advice = code === "EEXIST" ? "the file already exists: choose another name with --out" : message;
      throw new CommandFailed(`Cannot write "${path}": ${advice}`);
    }
  }
}

/** Queries the broker's HTTP API and adds the responses to `texts`. Skips endpoints for records and for individual topics or groups. */
async function askNode(api: HttpApi, texts: Map<string, string>, problems: string[]): Promise<void> {
  const get = async (path: string): Promise<string | null> => {
    try {
      const { status, text } = await api.send(path);
      // Keep the response of `/readyz` with status 503 too: it contains the reasons why the broker is not ready.
      if (status === 200 || path === "/readyz") return text.slice(0, ANSWER_CHARS_MAX);
      const hasNoBucket = path === "/v1/bucket" && status === 404;
      if (!hasNoBucket) problems.push(`${path}: the node answers ${status}`);
    } catch (error) {
      problems.push(`${path}: ${causeOf(error)}`);
    }
    return null;
  };
  const take = async (path: string, extension: string): Promise<boolean> => {
    const text = await get(path);
    if (text !== null) texts.set(`node${path}.${extension}`, text);
    return text !== null;
  };
  // If the first request fails, do not wait for the timeouts of all others.
  if (!await take("/readyz", "json")) {
    problems.push("diagnosis, metrics, log lines, topics and groups: the broker does not respond");
    return;
  }
  // A node that is still starting has a diagnosis, but no OpenAPI document.
  await take("/v1/diagnosis", "json");
  await take("/version", "json");
  await take("/metrics", "txt");
  const document = await get("/v1/openapi.json");
  for (const path of document === null ? [] : readable(document)) await take(path, "json");
}

function readable(document: string): readonly string[] {
  const { paths = {} } = JSON.parse(document) as { readonly paths?: Readonly<Record<string, object>> };
  return Object.entries(paths).filter(([path, verbs]) => "get" in verbs && !/[{}]|records|openapi|diagnosis|check|sso/.test(path)).map((
    [path],
  ) => path);
}

/**
 * Returns the effective settings without secrets. Ignored settings are listed without their values, because an unknown setting could
 * contain a secret.
 */
function withoutSecrets({ loaded, problems }: Awaited<ReturnType<typeof loadFor>>): object {
  const ignored = loaded.ignored.map(({ name, where, why }) => ({ name, where, why }));
  return { understood: loaded.understood, ignored, warnings: loaded.warnings, problems };
}

async function gzip(bytes: Uint8Array): Promise<Uint8Array> {
  const packed = new Blob([new Uint8Array(bytes)]).stream().pipeThrough(new CompressionStream("gzip"));
  return new Uint8Array(await new Response(packed).arrayBuffer());
}

const json = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;
