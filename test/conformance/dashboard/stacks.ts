/** Dashboard steps that create a stack, update it after a preview, and delete it. */
import { expect } from 'vitest';
import type { DashboardUser } from './dashboard-user.ts';

const template = `heat_template_version: 2021-04-16
parameters: {called: {type: string}}
resources:
  net: {type: OS::Neutron::Net, properties: {name: {get_param: called}}}
  subnet: {type: OS::Neutron::Subnet, properties: {network: {get_resource: net}, cidr: 10.250.0.0/24}}
outputs: {name: {value: {get_attr: [net, name]}}}
`;

export async function exerciseStack(person: DashboardUser): Promise<void> {
  const { page } = person;
  await person.link('Stacks').click();
  await person.link('Create stack').click();
  await page.getByLabel('Name', { exact: true }).fill('inside');
  await page.getByLabel('Template').fill(`${template}  wrong`);
  await page.getByText('line 7').waitFor();
  await page.getByLabel('Template').fill(template);
  await page.getByLabel('called').fill('first');
  await page.getByText('Create: subnet').waitFor();
  expect(await person.accessibilityViolations()).toEqual([]);
  await person.button('Create stack').click();
  // Progress appears without a reload.
  const state = page.locator('.title').first().getByText('complete');
  await state.waitFor();
  await person.button(/^Subnet subnet/).click();
  await page.getByText('OS::Neutron::Subnet').waitFor();
  await page.getByText('first', { exact: true }).first().waitFor();
  expect(await person.accessibilityViolations()).toEqual([]);

  await page.keyboard.press('Control+k');
  await page.getByRole('combobox', { name: 'Search' }).fill('INSID');
  await page.getByRole('option', { name: 'inside stack' }).click();
  await person.button('Update').click();
  await page.getByLabel('called').fill('second');
  await page.getByText('"first" → "second"').waitFor();
  await person.submit();
  await page.locator('.output').getByText('second').waitFor();
  await state.waitFor();

  await person.button('Delete').click();
  await page.getByRole('dialog').getByText('OS::Neutron::Net').waitFor();
  await person.button('Delete inside').click();
  await page.getByText('No stacks yet').waitFor();
}
