/** CloudKitty's v1 and v2 reports: rated usage by project and type. */

import { isoSeconds } from '#common';
import { type ApiReply, type Route, refuseUnknownArguments } from '#core/api';
import { labelNames } from '#core/usage';
import { type BillingCaller, type Request, route } from '../caller.ts';
import { type BillingCore, byResource, type Grouping } from '../core.ts';
import { billingFailure, invalid } from '../failures.ts';
import { type Charge, totalOf } from '../money/charge.ts';
import { Sum } from '../money/exact.ts';
import { unitOf } from '../money/price-book.ts';
import { type ChargeQuery, reportedCharges } from '../report.ts';
import { filtersOf, listOf, pageOf, periodOf, requestedProject } from './report-query.ts';

/** Rates have more decimal places than currencies, so that small ones are visible. */
const digits = 5;

const v1Arguments = ['begin', 'end', 'service', 'tenant_id', 'all_tenants'];
const v2Arguments = ['begin', 'end', 'service', 'filters', 'offset', 'limit'];

export function reportRoutes(core: BillingCore): Route<BillingCaller>[] {
  const projectTarget = (request: Request) => ({ project_id: requestedProject(request) });
  const own = (request: Request) => ({ project_id: request.caller?.projectId });
  return [
    route.get('/v1/report/summary', {
      policy: 'report:get_summary',
      target: projectTarget,
      handle: (request) => summary(core, request),
    }),
    route.get('/v1/report/total', {
      policy: 'report:get_total',
      target: projectTarget,
      handle: async (request) => {
        refuseUnknownArguments(request.query, v1Arguments);
        const charges = await chargesFor(core, request, { projectId: requestedProject(request) });
        return { body: totalOf(charges).text(digits) };
      },
    }),
    route.get('/v1/report/tenants', {
      policy: 'report:list_tenants',
      handle: async (request) => {
        refuseUnknownArguments(request.query, ['begin', 'end', 'service']);
        const charges = await chargesFor(core, request, { projectId: undefined });
        return { body: [...new Set(charges.map(({ projectId }) => projectId))] };
      },
    }),
    route.get('/v1/storage/dataframes', {
      policy: 'storage:list_data_frames',
      target: projectTarget,
      handle: (request) => frames(core, request),
    }),
    route.get('/v2/summary', {
      policy: 'summary:get_summary',
      target: own,
      handle: (request) => table(core, request),
    }),
    route.get('/v1/labels', {
      policy: 'summary:get_summary',
      target: own,
      handle: async (request) => {
        refuseUnknownArguments(request.query, ['filters']);
        if (listOf(request, 'filters').length > 1)
          throw invalid(
            'Labels can be listed for only one project at a time. Filter by a single project_id',
          );
        const { projectId } = filtersOf(request, ['project_id']);
        return { body: { labels: await labelNames(core.state.db, projectId) } };
      },
    }),
    route.get('/v2/dataframes', {
      policy: 'dataframes:get',
      target: own,
      handle: (request) => newerFrames(core, request),
    }),
  ];
}

async function chargesFor(
  core: BillingCore,
  request: Request,
  counted: Pick<ChargeQuery, 'projectId' | 'label' | 'filters'>,
): Promise<readonly Charge[]> {
  const charges = await reportedCharges(core, request, { ...counted, ...periodOf(core, request) });
  const service = request.query.get('service');
  return service === null ? charges : charges.filter(({ line }) => line.kind === service);
}

const timeText = (us: number) => isoSeconds(us, '');

async function summary(core: BillingCore, request: Request): Promise<ApiReply> {
  const period = periodOf(core, request);
  refuseUnknownArguments(request.query, [...v1Arguments, 'groupby']);
  const by = listOf(request, 'groupby');
  const unknown = by.find((one) => one !== 'tenant_id' && one !== 'res_type');
  if (unknown !== undefined)
    throw invalid(`Unknown groupby ${unknown.slice(0, 64)}: use tenant_id or res_type`);
  const charges = await chargesFor(core, request, { projectId: requestedProject(request) });
  const groups = Map.groupBy(charges, ({ projectId, line }) =>
    JSON.stringify([
      by.includes('tenant_id') ? projectId : 'ALL',
      by.includes('res_type') ? line.kind : 'ALL',
    ]),
  );
  // An ungrouped summary has a row even without usage.
  if (groups.size === 0 && by.length === 0) groups.set('["ALL","ALL"]', []);
  return {
    body: {
      summary: [...groups].map(([key, some]) => {
        const [tenant_id, res_type] = JSON.parse(key) as [string, string];
        return {
          tenant_id,
          res_type,
          rate: totalOf(some).text(digits),
          begin: timeText(period.fromUs),
          end: timeText(period.toUs),
        };
      }),
    },
  };
}

async function frames(core: BillingCore, request: Request): Promise<ApiReply> {
  const { fromUs, toUs } = periodOf(core, request);
  refuseUnknownArguments(request.query, [...v1Arguments, 'resource_type']);
  const charges = await chargesFor(core, request, { projectId: requestedProject(request) });
  const type = request.query.get('resource_type');
  const matching = type === null ? charges : charges.filter(({ line }) => line.kind === type);
  const projects = Map.groupBy(matching, ({ projectId }) => projectId);
  return {
    body: {
      dataframes: [...projects].map(([tenant_id, some]) => ({
        begin: timeText(fromUs),
        end: timeText(toUs),
        tenant_id,
        resources: some.map(({ line, quantity, amount }) => ({
          service: line.kind,
          desc: { name: line.name, unit: unitOf(line) },
          volume: quantity.text(digits),
          rating: amount.text(digits),
        })),
      })),
    },
  };
}

const groupsMax = 16;
const groupable = ['project_id', 'type', 'id', 'currency'] as const;
/** `label:team` groups by that label; resources without it get null. */
const labelled = /^label:(.+)$/;

async function table(core: BillingCore, request: Request): Promise<ApiReply> {
  const { fromUs, toUs } = periodOf(core, request);
  if (request.query.get('custom_fields'))
    throw billingFailure('not-implemented', {
      why: 'The parameter custom_fields is not implemented. Omit it',
    });
  refuseUnknownArguments(request.query, [
    ...v2Arguments,
    'groupby',
    'response_format',
    'custom_fields',
  ]);
  const format = request.query.get('response_format') || 'table';
  if (format !== 'table' && format !== 'object')
    throw invalid(`response_format must be table or object, not ${format.slice(0, 64)}`);
  const by = listOf(request, 'groupby');
  if (by.length > groupsMax) throw invalid(`groupby has too many names. Use at most ${groupsMax}`);
  const labels = by.flatMap((one): Grouping | [] =>
    one === 'id' ? byResource : (labelled.exec(one)?.[1] ?? []),
  );
  if (labels.length > 1)
    throw invalid(
      'groupby has more than one label, or a label and id. Request one report for each',
    );
  const unknown = by.find((one) => !labelled.test(one) && !groupable.some((name) => name === one));
  if (unknown !== undefined)
    throw billingFailure('not-implemented', {
      why: `Grouping by ${unknown.slice(0, 64)} is not implemented. Use project_id, type, id, currency or label:NAME`,
    });
  const charges = await chargesFor(core, request, { ...filtersOf(request), label: labels[0] });
  const groups = Map.groupBy(charges, ({ projectId, line, book, label = null }) => {
    const values: Readonly<Record<string, string>> = {
      type: line.kind,
      project_id: projectId,
      currency: book.currency,
    };
    return JSON.stringify(by.map((name) => values[name] ?? label));
  });
  const columns = ['begin', 'end', 'qty', 'rate', ...by];
  const idAt = columns.indexOf('id');
  const { offset, limit } = pageOf(request);
  const rows = [...groups].map(([key, some]) => {
    const quantity = new Sum();
    for (const one of some) quantity.addAll(one.quantity);
    return [
      ...[timeText(fromUs), timeText(toUs)],
      ...[Number(quantity.text(digits)), Number(totalOf(some).text(digits))],
      ...(JSON.parse(key) as (string | null)[]),
    ];
  });
  const page = rows.slice(offset, offset + limit);
  if (idAt >= 0) {
    const names = await core.serverNames(page.map((row) => String(row[idAt])));
    columns.push('server_name');
    for (const row of page) row.push(names.get(String(row[idAt])) ?? null);
  }
  return {
    body:
      format === 'object'
        ? {
            total: rows.length,
            format,
            results: page.map((row) =>
              Object.fromEntries(columns.map((name, at) => [name, row[at]])),
            ),
          }
        : { total: rows.length, format, columns: page.length === 0 ? [] : columns, results: page },
  };
}

async function newerFrames(core: BillingCore, request: Request): Promise<ApiReply> {
  const { fromUs, toUs } = periodOf(core, request);
  const { offset, limit } = pageOf(request);
  refuseUnknownArguments(request.query, v2Arguments);
  const charges = await chargesFor(core, request, filtersOf(request));
  const usage = Object.groupBy(charges.slice(offset, offset + limit), ({ line }) => line.kind);
  return {
    body: {
      total: charges.length,
      dataframes: [
        {
          period: { begin: `${timeText(fromUs)}+00:00`, end: `${timeText(toUs)}+00:00` },
          usage: Object.fromEntries(
            Object.entries(usage).map(([kind, some = []]) => [
              kind,
              some.map(({ line, quantity, amount, projectId }) => ({
                vol: { unit: unitOf(line), qty: Number(quantity.text(digits)) },
                rating: { price: Number(amount.text(digits)) },
                groupby: { project_id: projectId },
                metadata: { line: line.name },
              })),
            ]),
          ),
        },
      ],
    },
  };
}
