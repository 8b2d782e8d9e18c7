// Ordinary types as people write them with Zod 4; prints one JSON schema a line.
import { z } from "zod";

const address = z.object({ street: z.string(), city: z.string().min(1), zip: z.string().regex(/^\d{5}$/) });
const money = z.object({ amount: z.number().nonnegative(), currency: z.enum(["EUR", "USD", "INR"]) });
const comment = z.object({ text: z.string(), get answers() { return z.array(comment).optional(); } });
const person = z.object({ name: z.string().min(1).max(100), age: z.int().min(0).max(150) });

const types = [
  person,
  person.partial(),
  person.extend({ email: z.email() }),
  person.strict(),
  z.looseObject({ name: z.string() }),
  address,
  money,
  z.object({ person, home: address.nullable(), work: address.optional() }),
  z.object({ items: z.array(z.object({ name: z.string(), price: money, count: z.int().positive() })).min(1) }),
  z.object({ mood: z.enum(["good", "bad", "mixed"]), why: z.string().max(200) }),
  z.object({ label: z.union([z.literal("spam"), z.literal("ham")]), sure: z.number().min(0).max(1) }),
  z.object({ steps: z.array(z.string()).max(5), done: z.boolean() }),
  z.object({ explanation: z.string(), output: z.string() }).describe("A step of a solution."),
  z.discriminatedUnion("kind", [
    z.object({ kind: z.literal("circle"), radius: z.number().positive() }),
    z.object({ kind: z.literal("square"), side: z.number().positive() }),
  ]),
  z.object({ when: z.iso.date(), at: z.iso.time() }),
  z.object({ begins: z.iso.datetime(), lasts: z.iso.duration() }),
  z.object({ id: z.uuid(), link: z.url() }),
  z.object({ id: z.uuidv4(), other: z.uuidv7() }),
  z.object({ host: z.ipv4(), port: z.int().min(1).max(65535) }),
  z.object({ six: z.ipv6() }),
  z.object({ slug: z.string().regex(/^[a-z0-9]+(?:-[a-z0-9]+)*$/) }),
  z.object({ user: z.string().regex(/^[a-z0-9_]+$/).min(3).max(20) }),
  z.object({ phone: z.e164() }),
  z.object({ id: z.nanoid(), short: z.cuid2(), sorted: z.ulid() }),
  z.object({ code: z.string().length(6).toUpperCase() }),
  z.object({ file: z.string().endsWith(".txt"), site: z.string().startsWith("https://") }),
  z.object({ words: z.string().includes("a") }),
  z.tuple([z.string(), z.number()]),
  z.object({ place: z.tuple([z.number().min(-90).max(90), z.number().min(-180).max(180)]) }),
  z.object({ scores: z.record(z.string(), z.number()) }),
  z.object({ stock: z.record(z.enum(["red", "green"]), z.int()) }),
  z.object({ stock: z.partialRecord(z.enum(["red", "green"]), z.int()) }),
  z.object({ any: z.any(), unknown: z.unknown() }),
  z.object({ nothing: z.null(), one: z.literal(1), more: z.literal([1, 2, "three"]) }),
  z.object({ value: z.string().or(z.number()).or(z.boolean()) }),
  z.object({ maybe: z.string().nullish() }),
  z.object({ colour: z.string().default("red"), size: z.number().default(5) }),
  z.object({ n: z.int32(), m: z.uint32(), f: z.float32(), d: z.float64() }),
  z.object({ share: z.number().gt(0).lt(1) }),
  z.object({ year: z.int().gte(1900).lte(2100), month: z.int().min(1).max(12) }),
  comment,
  z.object({ tags: z.array(z.string().min(1).max(30)).min(1).max(8) }),
  z.object({ rows: z.array(z.array(z.int())) }),
  z.object({ title: z.string().max(500), body: z.string().max(20000) }),
  z.array(person),
  z.object({ readonly: z.array(z.string()).readonly(), trimmed: z.string().trim() }),
  z.object({ days: z.array(z.enum(["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"])) }),
  z.object({ "first name": z.string(), "größe": z.number(), "a\"b": z.boolean() }),
  z.object({ answer: z.stringbool(), date: z.iso.datetime({ offset: true }) }),
  z.object({ result: z.union([person, address, z.null()]) }),
  z.object({}),
  z.object({ host: z.hostname(), hex: z.hex() }),
];
const seen = new Set();
for (const io of ["output", "input"]) {
  for (const type of types) {
    const line = JSON.stringify(z.toJSONSchema(type, io === "input" ? { io, target: "draft-7" } : {}));
    const key = line.replace(/"\$schema":"[^"]*",?/, "");
    if (!seen.has(key)) console.log(line);
    seen.add(key);
  }
}
