/** Renders docs/user/permissions.md from the route tables. */
import {
  actionOn,
  type Declaration,
  type Need,
  type Secondary,
} from '../../proxy/s3/dispatch/declaration.ts';
import {
  iamDeclarations,
  type Declaration as QueryDeclaration,
  stsDeclarations,
} from '../../proxy/s3/iam/dispatch/declarations.ts';
import { adminOperations } from '../../proxy/s3/minio/admin/admin-api.ts';
import { controlRoutes, routes } from '../../proxy/s3/routes.ts';
import {
  type Declaration as SwiftDeclaration,
  declarations as swiftDeclarations,
} from '../../proxy/swift/dispatch/declarations.ts';

const code = (text: string) => `\`${text}\``;
const all = (names: readonly string[], word = ', ') => names.map(code).join(word);

function table(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`;
  return [line(heads), `|${'---|'.repeat(heads.length)}`, ...rows.map(line)].join('\n');
}

/** A request needs further actions if it has the input, or acts on a further resource. */
type Further = readonly [request: string, actions: string, input: string];

/** One row for each value, with all the names that have it. */
const grouped = (pairs: readonly (readonly [name: string, value: string])[]) =>
  [...Map.groupBy(pairs, ([, value]) => value)].map(([value, group]) => [
    [...new Set(group.map(([name]) => name))].join(', '),
    value,
  ]);

/** States each further action once, with all the requests and inputs that need it. */
function furtherTable(needs: readonly Further[]): string {
  const unique = (texts: readonly string[]) => [...new Set(texts)].join(', ');
  const rows = [...Map.groupBy(needs, ([, actions]) => actions)].map(([actions, group]) => [
    unique(group.map(([request]) => request)),
    unique(group.map(([, , input]) => input)),
    actions,
  ]);
  return table(['Request', 'With', 'Also needs'], rows);
}

const secondary = ({
  actions,
  on,
  unlessDenied,
}: Pick<Secondary, 'on' | 'unlessDenied'> & { readonly actions: readonly string[] }) =>
  `${unlessDenied ? 'no Deny of ' : ''}${all(actions)} on ${on}`;

/** Names the headers of one family, which all need the same action, by one pattern. */
const family = (name: string) =>
  code(
    name
      .replace(/^(x-amz-grant-|x-account-meta-quota-).*/, '$1*')
      .replace(/url-key(-2)?$/, 'url-key*'),
  );

const shown = (request: string, shows: Readonly<Record<string, string>> = {}) =>
  Object.entries(shows).map(
    ([name, action]): Further => [request, `${code(action)}, to get the header`, family(name)],
  );

function s3Further(operation: string, declaration: Declaration): Further[] {
  const { actions, headers, parameters, fields, uses = [], shows } = declaration;
  const needsOf = (need: Need): string | undefined => {
    if (need === 'none') return undefined;
    if (need === 'version') {
      const isSame = actions.every((action) => actionOn(action, 'any') === action);
      return isSame ? undefined : 'the action with `ObjectVersion` in place of `Object`';
    }
    if ('on' in need) return secondary(need);
    return [all(need.actions, ' and '), need.when?.text].filter(Boolean).join(', ');
  };
  const inputs = Object.entries({ ...parameters, ...headers, ...fields }).flatMap(
    ([name, need]): Further[] => {
      const needs = needsOf(need);
      return needs === undefined ? [] : [[operation, needs, family(name)]];
    },
  );
  const others = uses.map((use): Further => [operation, secondary(use), '']);
  return [...inputs, ...shown(operation, shows), ...others];
}

const swiftRequest = ({ methods, level, query }: SwiftDeclaration) =>
  `${methods.join('/')} ${level}${query ? ` ${code(`?${query}`)}` : ''}`;

function swiftFurther(route: SwiftDeclaration): Further[] {
  const { headers, parameters, uses = [], shows } = route;
  const request = swiftRequest(route);
  const inputs = Object.entries({ ...parameters, ...headers }).flatMap(
    ([name, need]): Further[] => {
      if (need === 'none') return [];
      if ('on' in need) return [[request, secondary(need), family(name)]];
      return [[request, all(need.actions, ' and '), family(name)]];
    },
  );
  const others = uses.map((use): Further => [request, secondary(use), '']);
  return [...inputs, ...shown(request, shows), ...others];
}

function s3Section(): string {
  const operations = [...routes, ...controlRoutes]
    .flatMap(({ operation, declaration }) =>
      typeof declaration === 'object' ? [{ operation, declaration }] : [],
    )
    .sort((one, other) => one.operation.localeCompare(other.operation, 'en'));
  const renamed = operations
    .map(({ operation, declaration }) => [operation, all(declaration.actions, ' and ')] as const)
    .filter(([operation, actions]) => actions !== code(`s3:${operation}`));
  const further = operations.flatMap((one) => s3Further(one.operation, one.declaration));
  return `An operation needs the action of its own name, such as \`s3:GetObject\`, with these exceptions:

${table(['Operation', 'Action'], grouped(renamed))}

Some requests need further actions:

${furtherTable(further)}

DeleteObjects is authorized for each key, and an extracted archive for each file. A caller who may upload by an ACL or by the bucket's policy, and is no IAM user, may tag the upload unless a policy denies that. The ACL permission \`WRITE\` also allows setting the upload's ACL.`;
}

function swiftSection(): string {
  const requests = Object.values<SwiftDeclaration>(swiftDeclarations);
  const actions = requests.map((route) => [swiftRequest(route), code(route.action)] as const);
  return `Roles and ACLs allow these actions, and a bucket's policy can deny them.

${table(['Request', 'Action'], grouped(actions))}

${furtherTable(requests.flatMap(swiftFurther))}

As in Swift, a header for a key, a container's ACL, versioning or sync is ignored if nothing allows its action. Copies, bulk requests and forms consist of the requests above, each of which is authorized.`;
}

function iamSection(): string {
  const calls = [
    ...Object.entries<QueryDeclaration>(stsDeclarations).map((call) => ['sts', ...call] as const),
    ...Object.entries<QueryDeclaration>(iamDeclarations).map((call) => ['iam', ...call] as const),
  ];
  const exceptions = grouped(
    calls
      .filter(([service, name, { action }]) => action !== `${service}:${name}`)
      .map(([, name, { action }]) => [name, action === 'none' ? 'no action' : code(action)]),
  ).map(([names, action]) => `${names}: ${action}`);
  const further = calls.flatMap(([, name, { parameters }]) =>
    Object.entries(parameters)
      .filter(([, action]) => action !== 'none')
      .map(([parameter, action]) => `${name} with ${code(parameter)}: also ${code(action)}`),
  );
  return `A call needs the action of its own name, such as \`iam:CreateUser\`, on the user, group, role or policy that it names, or else on \`arn:aws:iam::ACCOUNT:*\`. These calls differ:

${[...exceptions, ...further].map((line) => `- ${line}`).join('\n')}
- AssumeRole without a role: no Allow, but a Deny refuses it
- A call that renames a user or a group: its action on the new name too`;
}

function adminSection(): string {
  const rows = Object.entries(adminOperations).map(([route, { action, parameters, isOwn }]) => {
    const actions = (typeof action === 'string' ? [action] : action.either).map(
      (one) => `admin:${one}`,
    );
    const more = Object.entries(parameters).flatMap(([name, needs]) =>
      needs === 'none' ? [] : `; with ${code(name)} also ${code(`admin:${needs}`)}`,
    );
    const needs = `${all(actions, ' or ')}${isOwn ? '\\*' : ''}${more.join('')}`;
    return [code(route.replace(/^\w+ /, '')), needs] as const;
  });
  return `${table(['Request', 'Action'], grouped(rows))}

\\* A user needs no Allow for itself and its own service accounts, but a Deny refuses the request.`;
}

export function renderPermissions(): string {
  return `# Permissions

This page lists the actions that a [policy](iam.md) must allow for each request. It is generated from the route tables by \`npm run pages\`.

## S3

${s3Section()}

## Swift

${swiftSection()}

## IAM and STS

${iamSection()}

## MinIO's admin API

${adminSection()}
`;
}
