// Which of the user's files count as receipts.

import assert from "node:assert/strict";
import { test } from "node:test";

import { checkFile, concludeChecked, isReceipt } from "../page/check.js";
import { isTimeStamp } from "../page/formats.js";
import { encodePart } from "../page/prooffile.js";

test("a file that opens as a document is no proof, whatever it begins with", async () => {
  const typed = (type) => isReceipt(new Blob(["<!--", encodePart("RECEIPT", Uint8Array.of(1)), "%PDF"], { type }));
  for (const type of ["", "text/html", "text/plain", "application/json"]) assert.equal(await typed(type), true, type);
  for (const type of ["application/pdf", "image/svg+xml", "application/vnd.oasis.opendocument.text"]) assert.equal(await typed(type), false, type);
});

/** @param {BlobPart} content */
const verdictOn = async (content) => concludeChecked(await checkFile(new Blob([content]), {}, { genesis: null, recoveries: [] }, null), {});

// The start of a CMS structure, up to the type of its content.
const signedData = (/** @type {string} */ type) => "3082050006092a864886f70d010702a08204f1308204ed020103310f300d0609608648016503040201050030820100" + type;
const token = Buffer.from(signedData("060b2a864886f70d0109100104") + "00".repeat(700), "hex");
const reply = Buffer.concat([Buffer.from("308205093003020100", "hex"), token]);
const signature = Buffer.from(signedData("06092a864886f70d010701") + "00".repeat(700), "hex");

/** @param {Buffer} der */
function formsOf(der) {
  const pem = `-----BEGIN PKCS7-----\r\n${der.toString("base64").replace(/.{64}/g, "$&\r\n")}\r\n-----END PKCS7-----\r\n`;
  return {
    der, pem, base64: der.toString("base64"), url: der.toString("base64url"), hex: `<${der.toString("hex").toUpperCase()}>`,
    commented: `-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n${pem}`, wide: Buffer.from("\ufeff" + pem, "utf16le"),
    windows: Buffer.concat([Buffer.from("0005000000020200", "hex"), der]),
  };
}

test("a time-stamp in any form is no accusation, also inside a proof", async () => {
  for (const der of [token, reply, signature]) {
    for (const [form, content] of Object.entries(formsOf(der))) {
      for (const file of [content, "<html>" + encodePart("RECEIPT", Buffer.from(content))]) {
        const { result, code, summary } = await verdictOn(file);
        assert.deepEqual([result, code, /cannot check a time-stamp/.test(summary)], ["NOT PROVED YET", "cannot_check", true], form);
      }
      assert.equal(await isTimeStamp(new Blob([content])), der !== signature, form);
    }
  }
});

test("a PDF or a compressed file is no accusation, and any other text is damaged", async () => {
  for (const [hex, words] of [["255044462d312e37", /a PDF/], ["1f8b0800", /gzip/], ["fd377a585a00", /xz/], ["28b52ffd", /zstd/], ["504b0304", /zip/]]) {
    const { result, code, summary } = await verdictOn(Buffer.from(hex + "00".repeat(9), "hex"));
    assert.deepEqual([result, code, words.test(summary)], ["NOT PROVED YET", "cannot_check", true], hex);
  }
  for (const text of ["", "0", "30 days", "Minutes of the meeting", "MMMM", '{"a":"-----BEGIN PKCS7-----MIIFAAYJKoZIhvcNAQcC"}']) {
    assert.equal((await verdictOn(text)).code, "damaged", text);
  }
});
