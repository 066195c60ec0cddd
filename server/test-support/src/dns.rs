//! A small DNS server on loopback (UDP) with SRV and A records that tests set.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex},
};

use hickory_proto::{
    op::{Message, OpCode, ResponseCode},
    rr::{
        Name, RData, Record, RecordType,
        rdata::{A, SRV},
    },
};
use tokio::{net::UdpSocket, task::AbortHandle};

#[derive(Default)]
struct Zone {
    /// Name → (port, target). Names are in lower case and end with a dot.
    services: BTreeMap<String, Vec<(u16, String)>>,
    /// Name → its address for the first query (if different) and for later ones.
    hosts: BTreeMap<String, (Option<Ipv4Addr>, Ipv4Addr)>,
}

pub struct Dns {
    pub address: SocketAddr,
    zone: Arc<Mutex<Zone>>,
    task: AbortHandle,
}

impl Dns {
    pub async fn start() -> Self {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = socket.local_addr().unwrap();
        let zone = Arc::new(Mutex::new(Zone::default()));
        let served = Arc::clone(&zone);
        let task = tokio::spawn(async move {
            let mut buffer = [0; 1500];
            loop {
                let Ok((length, from)) = socket.recv_from(&mut buffer).await else {
                    continue;
                };
                if let Some(answer) = answer(&mut served.lock().unwrap(), &buffer[..length]) {
                    let _gone = socket.try_send_to(&answer, from);
                }
            }
        })
        .abort_handle();
        Self {
            address,
            zone,
            task,
        }
    }

    /// Sets the SRV records of a name. Without records the name exists but has no SRV record.
    pub fn service(&self, name: &str, records: &[(u16, &str)]) {
        let records = records.iter();
        let records = records.map(|(port, target)| (*port, (*target).to_owned()));
        let mut zone = self.zone.lock().unwrap();
        zone.services.insert(name.to_owned(), records.collect());
    }

    pub fn host(&self, name: &str) {
        self.host_at(name, Ipv4Addr::LOCALHOST);
    }

    pub fn host_at(&self, name: &str, address: Ipv4Addr) {
        let mut zone = self.zone.lock().unwrap();
        zone.hosts.insert(name.to_owned(), (None, address));
    }

    /// The name resolves to `first` once and to loopback after that.
    #[allow(dead_code)]
    pub fn rebind(&self, name: &str, first: Ipv4Addr) {
        let mut zone = self.zone.lock().unwrap();
        zone.hosts
            .insert(name.to_owned(), (Some(first), Ipv4Addr::LOCALHOST));
    }

    pub fn forget(&self, name: &str) {
        self.zone.lock().unwrap().services.remove(name);
    }
}

impl Drop for Dns {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn answer(zone: &mut Zone, question: &[u8]) -> Option<Vec<u8>> {
    let request = Message::from_vec(question).ok()?;
    let query = request.queries.first()?.clone();
    let name = query.name().to_ascii().to_lowercase();
    let mut answer = Message::response(request.metadata.id, OpCode::Query);
    answer.metadata.recursion_available = true;
    let record = |data| Record::from_rdata(query.name().clone(), 1, data);
    let exists = zone.services.contains_key(&name) || zone.hosts.contains_key(&name);
    if !exists {
        answer.metadata.response_code = ResponseCode::NXDomain;
    }
    match query.query_type() {
        RecordType::SRV => {
            for (port, target) in zone.services.get(&name).into_iter().flatten() {
                let target = Name::from_ascii(target).unwrap();
                answer.add_answer(record(RData::SRV(SRV::new(0, 0, *port, target))));
            }
        }
        RecordType::A => {
            if let Some((first, later)) = zone.hosts.get_mut(&name) {
                let host = first.take().unwrap_or(*later);
                answer.add_answer(record(RData::A(A(host))));
            }
        }
        _ => {}
    }
    answer.add_query(query);
    answer.to_vec().ok()
}
