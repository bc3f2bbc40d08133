/** The orchestration service (Heat). */
import { stackCalls } from '../calls/stack-calls.ts';
import { openStacks } from '../stacks/open-stacks.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'orchestration'> = async (parts) => {
  const { core, data, services, context, opened } = parts;
  const stacks = openStacks(
    {
      ...core,
      objects: data.objects,
      swiftHandler: parts.objectApi.swift,
      billing: { hourlyPrice: async (ids) => services.get('rating').hourlyPrice(ids) },
      readings: services.get('metric').readings,
    },
    context,
    data.endpoints,
    opened,
  );
  return {
    provides: stacks,
    apis: { '/orchestration': stacks.service },
    calls: stackCalls(stacks.operators),
    doubtful: { stacks: stacks.doubtfulStacks },
  };
};
