// A dedicated PostgreSQL server on a free port in a temporary directory, started as in the Rust tests.
import { spawn, spawnSync } from "node:child_process";
import { appendFileSync, chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** Startup timeout. */
const PATIENCE_MS = 60_000;
const DEBIAN = "/usr/lib/postgresql";

/** The directory of the newest installed server, or empty to use `PATH`. */
function programs() {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).map(Number).filter(Boolean) : [];
  return versions.length === 0 ? "" : join(DEBIAN, String(Math.max(...versions)), "bin");
}

/** PostgreSQL refuses to run as root, so use its own user in that case. */
function owner() {
  if (process.getuid() !== 0) return {};
  const id = (flag) => Number(spawnSync("id", [flag, "postgres"], { encoding: "utf8" }).stdout);
  return { uid: id("-u"), gid: id("-g") };
}

export function freePort() {
  return new Promise((resolve) => {
    const server = createServer().listen(0, "127.0.0.1", () => {
      const { port } = server.address();
      server.close(() => resolve(port));
    });
  });
}

/**
 * Starts a server with user and database `postgres` and no password. `settings` are `postgresql.conf`
 * entries.
 */
export async function startPostgres(settings = { wal_level: "logical" }) {
  const bin = programs();
  const user = owner();
  const folder = mkdtempSync(join(tmpdir(), "hermod-postgres-"));
  if (user.uid !== undefined) chownSync(folder, user.uid, user.gid);
  const data = join(folder, "data");
  const port = await freePort();
  const options = { ...user, cwd: folder, encoding: "utf8" };
  const made = spawnSync(
    join(bin, "initdb"),
    ["-A", "trust", "-U", "postgres", "-E", "UTF8", "--locale=C", "--no-sync", "-D", data],
    options,
  );
  if (made.status !== 0) throw new Error(`initdb: ${made.error ?? made.stderr}`);
  const own = { listen_addresses: "127.0.0.1", port, unix_socket_directories: "", fsync: "off" };
  const lines = Object.entries({ ...own, ...settings }).map(([name, value]) => `${name} = '${value}'`);
  appendFileSync(join(data, "postgresql.conf"), `\n${lines.join("\n")}\n`);
  const server = spawn(join(bin, "postgres"), ["-D", data], { ...options, stdio: "ignore" });
  const ended = new Promise((resolve) => server.once("close", resolve));
  const url = (database = "postgres") => `postgres://postgres@127.0.0.1:${port}/${database}`;
  const ask = (sql, database) =>
    spawnSync(
      join(bin, "psql"),
      ["-X", "-A", "-t", "-q", "-v", "ON_ERROR_STOP=1", "-c", sql, url(database)],
      {
        encoding: "utf8",
        cwd: folder,
      },
    );
  const stop = async () => {
    // Immediate shutdown, which still releases system resources.
    server.kill("SIGQUIT");
    await ended;
    rmSync(folder, { recursive: true, force: true });
  };
  const deadline = Date.now() + PATIENCE_MS;
  while (ask("SELECT 1").status !== 0) {
    if (Date.now() > deadline || server.exitCode !== null) {
      await stop();
      throw new Error("PostgreSQL does not start");
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  return {
    port,
    url,
    stop,
    /** Runs SQL and returns the rows, with columns separated by `|`. */
    sql(text, database) {
      const answer = ask(text, database);
      if (answer.status !== 0) throw new Error(`psql: ${answer.stderr}`);
      return answer.stdout.trimEnd();
    },
  };
}
