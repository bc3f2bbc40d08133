/**
 * MinIO takes `aws:SourceIp` from `X-Forwarded-For`, and Pileus does so only for trusted proxies.
 * Behind any other proxy every client has that proxy's address, which such conditions often allow.
 */
import { jsonObject, parseJson } from './minio-configuration.ts';

export interface TakenPolicy {
  /** Undefined if no statement remains. */
  readonly text: string | undefined;
  readonly notes: readonly string[];
}

const note =
  'Where its policy asks for aws:SourceIp, an Allow was left and a Deny applies to every address, because a reverse proxy would hide the address. List any proxy in api.trustedProxies, and set the policy again.';

const asksAddress = (json: unknown): boolean => /aws:SourceIp/i.test(JSON.stringify(json));

/** The policy for a cloud that may not see its clients' addresses. It never allows more. */
export function takenPolicy(text: string, hasTrustedProxies: boolean): TakenPolicy {
  const document = parseJson(text);
  if (hasTrustedProxies || !asksAddress(document)) return { text, notes: [] };
  const Statement = [document.Statement]
    .flat()
    .map(jsonObject)
    .flatMap((statement) => {
      if (!asksAddress(statement)) return statement;
      return statement.Effect === 'Deny' ? fromAnyAddress(statement) : [];
    });
  const rest = Statement.length > 0 ? JSON.stringify({ ...document, Statement }) : undefined;
  return { text: rest, notes: [note] };
}

function fromAnyAddress({ Condition, ...statement }: ReturnType<typeof jsonObject>) {
  const operators = Object.entries(jsonObject(Condition)).flatMap(([operator, keys]) => {
    const others = Object.entries(jsonObject(keys)).filter((entry) => !asksAddress(entry));
    return others.length === 0 ? [] : [[operator, Object.fromEntries(others)] as const];
  });
  return {
    ...statement,
    ...(operators.length > 0 && { Condition: Object.fromEntries(operators) }),
  };
}
