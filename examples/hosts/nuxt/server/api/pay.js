export default defineEventHandler(async () => {
  const { billing } = await cluster()
  const response = await billing('/invoices/7')
  return response.text()
})
