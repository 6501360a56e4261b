// The answers of ConsoleApi. Only the type checker reads this file.

type Base64 = string;
/** One character for each byte, as `atob` returns them. */
type Bytes = string;
/** 64 bits, in decimal or hexadecimal digits. */
type Int64 = string;
type Child = Node | string | false | null | undefined;
/** Builds a page. The signal ends its work when the user leaves. */
type View = (context: { params: Record<string, string>; session: Session; signal: AbortSignal }) => Child[];

interface Session { mayWrite: boolean; user: string | null }
interface Excerpt { start: Base64; size: number }
interface Paged<Row> { total: number; pageSize: number; rows: Row[] }

interface ArchiveStatus { isWriter: boolean; lagSeconds: number; problem: string; gaps: number }
interface MemberStatus {
    version: string; hasLeader: boolean; stall: string | null; term: Int64; applied: Int64; behind: number; size: number; sizeInUse: number; quota: number;
    archive: ArchiveStatus | null;
}
interface Member { id: Int64; name: string; isLearner: boolean; endpoint: string | null; error: string | null; isDenied: boolean; status: MemberStatus | null }
interface Sample { number: number; time: number; leader: Int64 | null; revision: Int64 | null; members: Record<Int64, { size: number; behind: number } | undefined> }
interface Alarm { member: Int64; alarm: string }
interface Cluster { leader: Int64 | null; revision: Int64 | null; error: string | null; members: Member[]; alarms: Alarm[]; samples: Sample[] }

/** A deletion has no value. */
interface Version { revision: Int64; readAt: Int64; created: Int64; version: Int64; lease: Int64 | null; value: Excerpt | null }
interface Change { revision: Int64; key: Excerpt; value: Excerpt | null }
interface Lease { id: Int64; secondsLeft: number; secondsGranted: number }
interface KeyPermission { access: string; shape: 'key' | 'prefix' | 'range' | 'from' | 'all'; key: Excerpt; end: Excerpt }

interface TopRow {
    name_base64: Base64; watchers: number; errors_per_second: number; writes_per_second: number; reads_per_second: number;
    written_bytes_per_second: number; read_bytes_per_second: number; new_watchers_per_second: number;
}
interface TopPrefix extends TopRow { is_key: boolean; keys: number; bytes: number; bytes_per_second: number | null }
interface SlowCall {
    time: string; member: string; method: string; key_base64: Base64; user: string; client: string; code: string;
    total_ms: number; stages_ms: Record<string, number>;
}
interface TopReport {
    truncated: boolean; members: { name: string; endpoint: string; counting: boolean; error: string }[];
    total: TopPrefix; prefixes: TopPrefix[]; users: TopRow[]; clients: TopRow[]; slowest: SlowCall[];
}

interface Answers {
    session: Session;
    cluster: Cluster;
    tree: { children: { path: Base64; keys: number | null }[]; next: Base64 | null; isRestricted: boolean };
    value: { value: Base64 | null };
    history: { versions: Version[]; end: 'more' | 'absent' | 'compacted' | 'start'; next: Int64 };
    leases: Paged<Lease>;
    lease: { total: number; keys: Excerpt[] };
    users: Paged<{ name: string; roles: string[] }> & { isEnabled: boolean | null; isRestricted: boolean };
    roles: Paged<{ name: string; total: number; permissions: KeyPermission[] }>;
    top: TopReport | { unavailable: string };
    disarm: object;
    compact: object;
    defragment: object;
}
