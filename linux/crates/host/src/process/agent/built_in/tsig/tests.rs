//! Signatures that other software has made, and what is no signature of an answer.

use super::*;

/// When the requests of [`SIGNED`] were signed.
const TIME: u64 = 1_790_000_000;

/// A question for the address of `www.example.org`, the answer a second later, and an answer whose
/// signature is two bytes shorter: as the crate `domain` signs them.
const SIGNED: [(Algorithm, &str, &str, &str); 4] = [
    (
        Algorithm::Sha1,
        "12340000000100000000000103777777076578616d706c65036f72670000010001084c6966655369676e036b6\
         5790000fa00ff00000000002f09686d61632d736861310000006ab13b80012c0014002905e85de1f2a4f83136\
         c94e65402aa7c75cb3123400000000",
        "12348400000100010000000103777777076578616d706c65036f7267000001000103777777076578616d706c6\
         5036f726700000100010000000500040a000001084c6966655369676e036b65790000fa00ff00000000002f09\
         686d61632d736861310000006ab13b81012c0014e1e5fbbed2fed5957f6a3a37810d9d9782290187123400000\
         000",
        "12348000000100000000000103777777076578616d706c65036f72670000010001084c6966655369676e036b6\
         5790000fa00ff00000000002d09686d61632d736861310000006ab13b81012c00121f1d08682bc473d9878199\
         fcb94fb390e6e6123400000000",
    ),
    (
        Algorithm::Sha256,
        "12340000000100000000000103777777076578616d706c65036f72670000010001084c6966655369676e036b6\
         5790000fa00ff00000000003d0b686d61632d7368613235360000006ab13b80012c00203b359ea6a334b6d0c0\
         299d0babd512a98ffd7a20d4bc0d7c8415bc263759a042123400000000",
        "12348400000100010000000103777777076578616d706c65036f7267000001000103777777076578616d706c6\
         5036f726700000100010000000500040a000001084c6966655369676e036b65790000fa00ff00000000003d0b\
         686d61632d7368613235360000006ab13b81012c002020f769330b3601a4cee6e7594e98817d5313e7bdf10e0\
         1ee3bed732a2a16c69f123400000000",
        "12348000000100000000000103777777076578616d706c65036f72670000010001084c6966655369676e036b6\
         5790000fa00ff00000000003b0b686d61632d7368613235360000006ab13b81012c001e709f21a425a1ab4897\
         9e03866f83085d0c9edf7a39f195bff9739e43019c123400000000",
    ),
    (
        Algorithm::Sha384,
        "12340000000100000000000103777777076578616d706c65036f72670000010001084c6966655369676e036b6\
         5790000fa00ff00000000004d0b686d61632d7368613338340000006ab13b80012c003099ca31403e43b60173\
         a7256224706a723ec938921c0fd6087d3f676f06581777e367ed73d5250d460f9feed146f3fb6d12340000000\
         0",
        "12348400000100010000000103777777076578616d706c65036f7267000001000103777777076578616d706c6\
         5036f726700000100010000000500040a000001084c6966655369676e036b65790000fa00ff00000000004d0b\
         686d61632d7368613338340000006ab13b81012c003015669ea7cf215349bcde593b8068f24702bd3106af85b\
         e26d215e871b35fc5e74a5dbbb2721d9bb85eb9ba82e15da559123400000000",
        "12348000000100000000000103777777076578616d706c65036f72670000010001084c6966655369676e036b6\
         5790000fa00ff00000000004b0b686d61632d7368613338340000006ab13b81012c002e984a093f4d98d1f929\
         21189dab8163cc0f6a3774b81b901a8e1996b6133093c10e7924abb8c13a5ca23f4541c7db123400000000",
    ),
    (
        Algorithm::Sha512,
        "12340000000100000000000103777777076578616d706c65036f72670000010001084c6966655369676e036b6\
         5790000fa00ff00000000005d0b686d61632d7368613531320000006ab13b80012c0040933f68aba798cc2599\
         b39d3a85c4f56fd8f152f2452e9e9293b3309afdefac7cba89e80624fcaf97f1cf61b5b5cb484adb9191cf8b3\
         5bcc975032591243b95b3123400000000",
        "12348400000100010000000103777777076578616d706c65036f7267000001000103777777076578616d706c6\
         5036f726700000100010000000500040a000001084c6966655369676e036b65790000fa00ff00000000005d0b\
         686d61632d7368613531320000006ab13b81012c00409370a5848864701a78381832ae952d55cc4a323c7572a\
         87f1e4936b56a6dd97437084ef44e22ca87e451ffff56d7a929f1c5c3a57c194930105172395ac31758123400\
         000000",
        "12348000000100000000000103777777076578616d706c65036f72670000010001084c6966655369676e036b6\
         5790000fa00ff00000000005b0b686d61632d7368613531320000006ab13b81012c003e230385bde053c7ef0a\
         b649f7c09fc7ed5355f745e5274171158289f513b5a175b0b412c25eb45082a9697b4adb004d361bb112cd446\
         6b2c33de4473954e3123400000000",
    ),
];

/// What BIND and Knot answer to a question that was signed when their clocks were years ahead.
const LATE: u64 = 1_690_000_000;
const LATE_ANSWER: &str = "12348009000100000000000103777777076578616d706c65036f72670000010001086c6966657369676e0000fa00f\
     f0000000000430b686d61632d73686132353600000064bb5a80012c00207fc8147814424fc42654dc78647796d45a\
     6f847487e221c95c32910e83d4924712340012000600006b24ba26";

fn bytes(hex: &str) -> Vec<u8> {
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(byte).collect()
}

fn key(algorithm: Algorithm, name: &str) -> Key {
    Key::new(algorithm, b"secret-secret".to_vec(), name.parse().unwrap())
}

fn question(key: &Key, now: u64) -> SignedRequest<'_> {
    let name = "www.example.org".parse().unwrap();
    SignedRequest::new(key, Message::new(0x1234, 0, name, RecordType::A), now)
}

#[test]
fn signatures_are_those_of_other_software() {
    for (algorithm, request, answer, short) in SIGNED {
        let key = key(algorithm, "LifeSign.key");
        let question = question(&key, TIME);
        assert_eq!(question.bytes, bytes(request), "{algorithm}");
        let answer = question.check(&bytes(answer), TIME + 1).unwrap();
        assert_eq!(
            (answer.rcode(), &answer.answer[0].data[..]),
            (Rcode::NOERROR, &[10, 0, 0, 1][..])
        );
        assert_eq!(answer.additional, []);
        assert_eq!(question.check(&bytes(short), TIME + 1), Err(SignatureError::Truncated));
    }
}

#[test]
fn an_answer_that_was_changed_is_not_believed() {
    let (algorithm, _, answer, _) = SIGNED[1];
    let (key, answer) = (key(algorithm, "lifesign.KEY"), bytes(answer));
    let question = question(&key, TIME);
    assert!(question.check(&answer, TIME).is_ok(), "the case of a key's name is no difference");
    for at in 0..answer.len() {
        let mut changed = answer.clone();
        changed[at] ^= 0x40;
        // Not signed are the number in the header, which a proxy may change, and the signature's
        // own class and time to live, which mean nothing.
        let is_free = at < 2 || (80..86).contains(&at);
        assert_eq!(question.check(&changed, TIME).is_ok(), is_free, "byte {at}");
        let shorter = question.check(&answer[..at], TIME);
        assert_eq!(shorter, Err(SignatureError::Malformed), "{at} bytes");
    }
}

#[test]
fn an_answer_belongs_to_its_question_and_its_time() {
    let (algorithm, _, answer, _) = SIGNED[1];
    let (key, answer) = (key(algorithm, "lifesign.key"), bytes(answer));
    let check = |asked, now| question(&key, asked).check(&answer, now).err();
    assert_eq!(check(TIME - 1, TIME), Some(SignatureError::Mismatch));
    for (now, expected) in [
        (TIME + 301, None),
        (TIME + 302, Some(SignatureError::BadTime)),
        (TIME - 299, None),
        (TIME - 300, Some(SignatureError::BadTime)),
    ] {
        assert_eq!(check(TIME, now), expected, "{now}");
    }
}

#[test]
fn a_server_says_what_is_wrong_with_a_signature() {
    let key = key(Algorithm::Sha256, "lifesign");
    let question = question(&key, LATE);
    let answer = bytes(LATE_ANSWER);
    assert_eq!(question.check(&answer, LATE), Err(SignatureError::BadTime));
    let (mut message, _) = Message::read(&answer).unwrap();
    let signature = Signature::read(&message.additional.pop().unwrap().data).unwrap();
    for (error, expected) in
        [(BADKEY, SignatureError::ServerBadKey), (BADSIG, SignatureError::ServerBadSignature)]
    {
        let mut answer = message.clone();
        let unsigned = Signature { mac: Vec::new(), error, ..signature.clone() };
        answer.additional.push(unsigned.into_record(&key));
        assert_eq!(question.check(&answer.to_bytes(), LATE), Err(expected));
    }
    let unsigned = question.check(&message.to_bytes(), LATE);
    assert_eq!(unsigned, Err(SignatureError::Unsigned(Rcode::NOTAUTH)));
}

/// Takes the signature off `request` as a server with `key` does, and returns it with its code.
pub(in crate::process::agent::built_in) fn receive(
    key: &Key,
    request: &[u8],
) -> (Message, Vec<u8>) {
    let (mut message, last) = Message::read(request).unwrap();
    let signature = Signature::read(&message.additional.pop().unwrap().data).unwrap();
    let mut signed = request[..last].to_vec();
    signed[11] = 0;
    assert_eq!(signature.mac, key.mac(&signature.signed(key, &[], &signed)));
    (message, signature.mac)
}
